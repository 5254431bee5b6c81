// Bodies of requests and responses. A Payload is where the bytes are: a string, an ArrayBuffer, a body in Go, or a ReadableStream.
// One that is only passed on never becomes a stream: Go takes it as it is.

const usedText = 'Body has already been used. It can only be used once. Use tee() first if you need to read it twice.';

// What a body in Go, which is a function, can be asked for. Results are promises unless all of it is at hand.
const wantText = 0;
const wantBytes = 1; // an ArrayBuffer
const wantChunk = 2; // a promise for an ArrayBuffer, or for undefined at the end
const wantEnd = 3; // nobody wants the rest
const wantCopy = 4; // a second body with the same content; undefined if not all of it is at hand

class Payload {
	used = false;
	signal; // of the fetch that the body belongs to: its abort is the reason why the rest does not come

	constructor(source) { this.source = source; }

	get stream() { return typeof this.source === 'object' && !(this.source instanceof ArrayBuffer) ? this.source : undefined; }
	get disturbed() { return this.used || (this.stream !== undefined && part('streams').isDisturbed(this.stream)); }
	get locked() { return this.stream?.locked ?? false; }

	// take returns the source for somebody who will use it up.
	take() {
		const { source } = this;
		if (this.signal?.aborted) throw this.signal.reason;
		if (this.used) throw new TypeError(usedText);
		if (typeof source === 'object' && !(source instanceof ArrayBuffer)) {
			if (part('streams').isDisturbed(source)) throw new TypeError(usedText);
			if (source.locked) throw new TypeError('This ReadableStream is currently locked to a reader.');
		}
		this.used = true;
		return source;
	}

	// leave takes the body out of JavaScript: Go can read what is returned, a string, an ArrayBuffer or a body of its own.
	leave() {
		const source = this.take();
		return typeof source === 'object' && !(source instanceof ArrayBuffer) ? part('streams').leave(source) : source;
	}

	text() {
		const source = this.take();
		if (typeof source === 'string') return source.charCodeAt(0) === 0xFEFF ? source.slice(1) : source;
		if (source instanceof ArrayBuffer) return host.decode(source, 'utf-8', false, false);
		if (typeof source === 'function') return this.#unlessAborted(source(wantText));
		return part('streams').collect(source).then((bytes) => host.decode(bytes, 'utf-8', false, false));
	}

	bytes() {
		const source = this.take();
		if (typeof source === 'string') return host.encode(source);
		if (source instanceof ArrayBuffer) return source.slice(0);
		if (typeof source === 'function') return this.#unlessAborted(source(wantBytes));
		return part('streams').collect(source);
	}

	#unlessAborted(result) {
		const { signal } = this;
		return signal === undefined ? result : resolved(result).catch((error) => { throw signal.aborted ? signal.reason : error; });
	}

	// open returns the body as a ReadableStream, the same each time.
	open() {
		if (this.stream) return this.stream;
		const { source } = this;
		const stream = part('streams').open(this.signal && typeof source === 'function' ? (want) => this.#unlessAborted(source(want)) : source);
		if (this.used) part('streams').exhaust(stream);
		this.source = stream;
		return stream;
	}

	clone() {
		if (this.disturbed) throw new TypeError(usedText);
		const { source } = this;
		if (typeof source === 'string' || source instanceof ArrayBuffer) return new Payload(source);
		if (typeof source === 'function') {
			const copy = source(wantCopy);
			if (copy !== undefined) return new Payload(copy);
		}
		const [mine, other] = this.open().tee();
		this.source = mine;
		return new Payload(other);
	}
}

// payloadOf reads what a program gave as a body. type is the content type that follows from it.
function payloadOf(value) {
	if (typeof value === 'string') return { __proto__: null, payload: new Payload(value.toWellFormed()), type: 'text/plain;charset=UTF-8' };
	if (value instanceof ArrayBuffer) return { __proto__: null, payload: new Payload(value.slice(0)) };
	if (ArrayBuffer.isView(value)) {
		return { __proto__: null, payload: new Payload(value.buffer.slice(value.byteOffset, value.byteOffset + value.byteLength)) };
	}
	if (value instanceof URLSearchParams) {
		return { __proto__: null, payload: new Payload(value.toString()), type: 'application/x-www-form-urlencoded;charset=UTF-8' };
	}
	if (parts.has('streams') && part('streams').isReadable(value)) {
		if (part('streams').isDisturbed(value)) throw new TypeError('This ReadableStream is disturbed (has already been read from), and cannot be used as a body.');
		if (value.locked) throw new TypeError('This ReadableStream is currently locked to a reader.');
		return { __proto__: null, payload: new Payload(value) };
	}
	if (parts.has('form')) {
		const made = part('form').payloadOf(value);
		if (made) return { __proto__: null, payload: new Payload(made.bytes), type: made.type };
	}
	return { __proto__: null, payload: new Payload(text(value)), type: 'text/plain;charset=UTF-8' };
}

class Body {
	// undefined: no body. A Payload; or only its source, a string or a body in Go, until somebody looks; or null once Go has taken that.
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

	get body() { return shared.payload(this)?.open() ?? null; }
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
		return this.arrayBuffer().then((buffer) => new (part('form').Blob)([buffer], { __proto__: null, type }));
	}
	formData() {
		const type = this.headers.get('content-type');
		if (type === null) return rejected(new TypeError('Parsing a Body as FormData requires a Content-Type header.'));
		return this.arrayBuffer().then((buffer) => part('form').parse(buffer, type));
	}
}
finish(Body);
