// Blob, File and FormData. Multipart bodies are parsed in Go.

const { Array, ArrayBuffer, Date, Number, Object, Promise, String, TypeError, Uint8Array } = globalThis;

export default (shared) => {
	const { requireArguments, defineInterface, host, isBytes, isObject, toDictionary, pairIterable, lazyModule, toUSVString } = shared;

	const typeOf = (value) => (/[^\x20-\x7E]/.test(value) ? '' : value.toLowerCase());

	class Blob {
		#buffer; // immutable
		#type;

		constructor(parts, init) {
			init = toDictionary(init, 'Blob\'s options');
			if (init.endings !== undefined && init.endings !== 'transparent' && init.endings !== 'native') {
				throw new TypeError(`Blob: invalid endings: ${init.endings}`);
			}
			this.#buffer = parts === undefined ? new ArrayBuffer(0) : join(parts, init.endings === 'native');
			this.#type = init.type === undefined ? '' : typeOf(`${init.type}`);
		}

		static { shared.bufferOf = (value) => (isObject(value) && #buffer in value ? value.#buffer : undefined); }

		get size() { return this.#buffer.byteLength; }
		get type() { return this.#type; }
		text() { return Promise.resolve(host.decode(this.#buffer, 'utf-8', true, false)); }
		arrayBuffer() { return Promise.resolve(this.#buffer.slice(0)); }
		bytes() { return Promise.resolve(new Uint8Array(this.#buffer.slice(0))); }
		stream() { return lazyModule('streams').fromBody(this.#buffer); }
		slice(start = 0, end = this.size, type = '') {
			const blob = new Blob(undefined, { __proto__: null, type });
			blob.#buffer = this.#buffer.slice(Number(start), Number(end));
			return blob;
		}
	}
	defineInterface(Blob);

	// join concatenates blob parts into one ArrayBuffer.
	function join(parts, native) {
		if (!isObject(parts) || typeof parts[Symbol.iterator] !== 'function') throw new TypeError('Blob: the first argument must be a sequence.');
		const pieces = Array.from(parts, (piece) => {
			if (isBytes(piece)) return piece instanceof ArrayBuffer ? new Uint8Array(piece) : new Uint8Array(piece.buffer, piece.byteOffset, piece.byteLength);
			const buffer = shared.bufferOf(piece);
			if (buffer) return new Uint8Array(buffer);
			const s = toUSVString(piece);
			return new Uint8Array(host.encode(native ? s.replace(/\r\n?/g, '\n') : s));
		});
		const all = new Uint8Array(pieces.reduce((sum, piece) => sum + piece.length, 0));
		let at = 0;
		for (const piece of pieces) {
			all.set(piece, at);
			at += piece.length;
		}
		return all.buffer;
	}

	class File extends Blob {
		#name;
		#lastModified;

		constructor(parts, name, init) {
			requireArguments(arguments.length, 2, 'File');
			super(parts, init);
			this.#name = toUSVString(name);
			const time = init?.lastModified;
			this.#lastModified = time === undefined ? Date.now() : Number(time) || 0;
		}

		get name() { return this.#name; }
		get lastModified() { return this.#lastModified; }
	}
	defineInterface(File);

	const entry = (name, value, filename) => {
		if (!(value instanceof Blob)) return [toUSVString(name), toUSVString(value)];
		if (value instanceof File && filename === undefined) return [toUSVString(name), value];
		return [toUSVString(name), new File([value], filename === undefined ? 'blob' : toUSVString(filename), { __proto__: null, type: value.type })];
	};

	class FormData {
		#list = []; // [name, text or File]

		constructor(form) {
			if (form !== undefined) throw new TypeError('FormData: HTML forms are not supported, so the constructor takes no argument.');
		}

		static { shared.formAt = (form, i) => form.#list[i]?.slice(); }

		append(name, value, filename) {
			requireArguments(arguments.length, 2, 'FormData.append');
			if (arguments.length > 2 && !(value instanceof Blob)) throw new TypeError('FormData.append: only a Blob can have a file name.');
			this.#list.push(entry(name, value, filename));
		}

		delete(name) {
			requireArguments(arguments.length, 1, 'FormData.delete');
			name = toUSVString(name);
			this.#list = this.#list.filter(([n]) => n !== name);
		}

		get(name) {
			requireArguments(arguments.length, 1, 'FormData.get');
			name = toUSVString(name);
			return this.#list.find(([n]) => n === name)?.[1] ?? null;
		}

		getAll(name) {
			requireArguments(arguments.length, 1, 'FormData.getAll');
			name = toUSVString(name);
			return this.#list.filter(([n]) => n === name).map(([, value]) => value);
		}

		has(name) {
			requireArguments(arguments.length, 1, 'FormData.has');
			name = toUSVString(name);
			return this.#list.some(([n]) => n === name);
		}

		set(name, value, filename) {
			requireArguments(arguments.length, 2, 'FormData.set');
			if (arguments.length > 2 && !(value instanceof Blob)) throw new TypeError('FormData.set: only a Blob can have a file name.');
			const made = entry(name, value, filename);
			const at = this.#list.findIndex(([n]) => n === made[0]);
			if (at < 0) {
				this.#list.push(made);
				return;
			}
			this.#list = this.#list.filter(([n], i) => i <= at || n !== made[0]);
			this.#list[at] = made;
		}

		forEach(callback, self) {
			requireArguments(arguments.length, 1, 'FormData.forEach');
			for (const [name, value] of this) callback.call(self, value, name, this);
		}
	}
	pairIterable(FormData, shared.formAt);
	defineInterface(FormData);

	const quoted = (s) => s.replace(/\r\n|\r|\n/g, '%0D%0A').replaceAll('"', '%22');

	// multipart encodes a form as multipart/form-data.
	function multipart(form) {
		const boundary = `----formdata-holdfast-${host.uuid().replaceAll('-', '')}`;
		const pieces = [];
		for (const [name, value] of form) {
			const head = `--${boundary}\r\nContent-Disposition: form-data; name="${quoted(name)}"`;
			if (typeof value === 'string') {
				pieces.push(`${head}\r\n\r\n${value.replace(/\r\n|\r|\n/g, '\r\n')}\r\n`);
				continue;
			}
			pieces.push(`${head}; filename="${quoted(value.name)}"\r\nContent-Type: ${value.type || 'application/octet-stream'}\r\n\r\n`, value, '\r\n');
		}
		pieces.push(`--${boundary}--\r\n`);
		return { __proto__: null, bytes: join(pieces, false), type: `multipart/form-data; boundary=${boundary}` };
	}

	return {
		__proto__: null,
		Blob, File, FormData,

		// payloadOf returns the bytes and content type of a Blob or FormData, or undefined for
		// other values.
		payloadOf(value) {
			if (value instanceof Blob) return { __proto__: null, bytes: shared.bufferOf(value), type: value.type };
			return value instanceof FormData ? multipart(value) : undefined;
		},

		// parse decodes a body as FormData.
		parse(buffer, type) {
			const form = new FormData();
			const fields = host.parseBody(buffer, type); // four items per field
			for (let i = 0; i < fields.length; i += 4) {
				const [name, value, filename, fileType] = [fields[i], fields[i + 1], fields[i + 2], fields[i + 3]];
				form.append(name, filename === undefined ? value : new File([value], filename, { __proto__: null, type: fileType }));
			}
			return form;
		},
	};
};
