// Request and response bodies. A Payload holds a string, an ArrayBuffer, a handle to a Go body, or
// a ReadableStream. A body that is only forwarded is never converted to a stream.

const bodyUsedMessage = 'Body has already been used. It can only be used once. Use tee() first if you need to read it twice.';

// Operations of a Go body handle; keep in sync with body.go. A buffered body returns results
// directly, and a streamed body returns promises.
const opText = 0;
const opBytes = 1; // returns an ArrayBuffer
const opChunk = 2; // returns the next ArrayBuffer, or undefined at the end
const opCancel = 3; // discards the rest
const opClone = 4; // returns a second handle, or undefined if the body is streamed

class Payload {
	used = false;
	signal; // the AbortSignal of the fetch that produced this body

	constructor(source) { this.source = source; }

	get stream() { return typeof this.source === 'object' && !(this.source instanceof ArrayBuffer) ? this.source : undefined; }
	get disturbed() { return this.used || (this.stream !== undefined && lazyModule('streams').isDisturbed(this.stream)); }
	get locked() { return this.stream?.locked ?? false; }

	// consume marks the body as used and returns its source.
	consume() {
		const { source } = this;
		if (this.signal?.aborted) throw this.signal.reason;
		if (this.used) throw new TypeError(bodyUsedMessage);
		if (typeof source === 'object' && !(source instanceof ArrayBuffer)) {
			if (lazyModule('streams').isDisturbed(source)) throw new TypeError(bodyUsedMessage);
			if (source.locked) throw new TypeError('This ReadableStream is currently locked to a reader.');
		}
		this.used = true;
		return source;
	}

	// toHost consumes the body and returns it as a string, an ArrayBuffer or a Go body handle.
	toHost() {
		const source = this.consume();
		return typeof source === 'object' && !(source instanceof ArrayBuffer) ? lazyModule('streams').toHost(source) : source;
	}

	text() {
		const source = this.consume();
		if (typeof source === 'string') return source.charCodeAt(0) === 0xFEFF ? source.slice(1) : source;
		if (source instanceof ArrayBuffer) return host.decode(source, 'utf-8', false, false);
		if (typeof source === 'function') return this.#unlessAborted(source(opText));
		return lazyModule('streams').readAll(source).then((bytes) => host.decode(bytes, 'utf-8', false, false));
	}

	bytes() {
		const source = this.consume();
		if (typeof source === 'string') return host.encode(source);
		if (source instanceof ArrayBuffer) return source.slice(0);
		if (typeof source === 'function') return this.#unlessAborted(source(opBytes));
		return lazyModule('streams').readAll(source);
	}

	#unlessAborted(result) {
		const { signal } = this;
		return signal === undefined ? result : resolved(result).catch((error) => { throw signal.aborted ? signal.reason : error; });
	}

	// toStream returns the body as a ReadableStream. Repeated calls return the same stream.
	toStream() {
		if (this.stream) return this.stream;
		const { source } = this;
		const stream = lazyModule('streams').fromBody(this.signal && typeof source === 'function' ? (want) => this.#unlessAborted(source(want)) : source);
		if (this.used) lazyModule('streams').exhaust(stream);
		this.source = stream;
		return stream;
	}

	// copy returns a second Payload with the same content, or undefined if the body is streamed.
	copy() {
		const { source } = this;
		const same = typeof source === 'function' ? source(opClone) : this.stream ? undefined : source;
		return same === undefined ? undefined : new Payload(same);
	}

	clone() {
		if (this.disturbed) throw new TypeError(bodyUsedMessage);
		const copy = this.copy();
		if (copy !== undefined) return copy;
		const [mine, other] = this.toStream().tee();
		this.source = mine;
		return new Payload(other);
	}
}

// payloadOf converts a BodyInit to a Payload and its default content type.
function payloadOf(value) {
	if (typeof value === 'string') return { __proto__: null, payload: new Payload(value.toWellFormed()), type: 'text/plain;charset=UTF-8' };
	if (value instanceof ArrayBuffer) return { __proto__: null, payload: new Payload(value.slice(0)) };
	if (ArrayBuffer.isView(value)) {
		return { __proto__: null, payload: new Payload(value.buffer.slice(value.byteOffset, value.byteOffset + value.byteLength)) };
	}
	if (value instanceof URLSearchParams) {
		return { __proto__: null, payload: new Payload(value.toString()), type: 'application/x-www-form-urlencoded;charset=UTF-8' };
	}
	if (loadedModules.has('streams') && lazyModule('streams').isReadable(value)) {
		if (lazyModule('streams').isDisturbed(value)) throw new TypeError('This ReadableStream is disturbed (has already been read from), and cannot be used as a body.');
		if (value.locked) throw new TypeError('This ReadableStream is currently locked to a reader.');
		return { __proto__: null, payload: new Payload(value) };
	}
	if (loadedModules.has('form')) {
		const made = lazyModule('form').payloadOf(value);
		if (made) return { __proto__: null, payload: new Payload(made.bytes), type: made.type };
	}
	return { __proto__: null, payload: new Payload(toUSVString(value)), type: 'text/plain;charset=UTF-8' };
}

class Body {
	// One of: undefined if there is no body; a Payload; a string or Go handle that has not been
	// wrapped in a Payload yet; null after Go has consumed that unwrapped value.
	#payload;

	constructor(key, payload) {
		if (key !== internal) throw new TypeError('Illegal constructor');
		this.#payload = payload;
	}

	static {
		shared.payload = (body) => {
			const held = body.#payload;
			if (held === undefined || held instanceof Payload) return held;
			const payload = body.#payload = new Payload(held ?? '');
			payload.used = held === null;
			return payload;
		};
	}

	get body() { return shared.payload(this)?.toStream() ?? null; }
	get bodyUsed() { return shared.payload(this)?.disturbed ?? false; }
	async text() { return shared.payload(this)?.text() ?? ''; }
	async json() {
		const content = shared.payload(this)?.text() ?? '';
		return JSON.parse(typeof content === 'string' ? content : await content);
	}
	async arrayBuffer() { return shared.payload(this)?.bytes() ?? new ArrayBuffer(0); }
	bytes() { return this.arrayBuffer().then((buffer) => new Uint8Array(buffer)); }
	blob() {
		const type = this.headers.get('content-type') ?? '';
		return this.arrayBuffer().then((buffer) => new (lazyModule('form').Blob)([buffer], { __proto__: null, type }));
	}
	formData() {
		const type = this.headers.get('content-type');
		if (type === null) return rejected(new TypeError('Parsing a Body as FormData requires a Content-Type header.'));
		return this.arrayBuffer().then((buffer) => lazyModule('form').parse(buffer, type));
	}
}
defineInterface(Body);
