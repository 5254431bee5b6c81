// The built-in transform streams: byte pass-through, text encoding and compression.

class IdentityTransformStream extends TransformStream {
	constructor() {
		super({ __proto__: null, transform(chunk, controller) { controller.enqueue(bytesOf(chunk)); } });
	}
}

class FixedLengthStream extends TransformStream {
	constructor(length) {
		let left = Number(length);
		if (!(left >= 0)) throw new TypeError('FixedLengthStream: the length must be a number of bytes.');
		super({
			__proto__: null,
			transform(chunk, controller) {
				const bytes = bytesOf(chunk);
				left -= bytes.length;
				if (left < 0) throw new TypeError('Attempt to write too many bytes through a FixedLengthStream.');
				controller.enqueue(bytes);
			},
			flush() { if (left > 0) throw new TypeError('FixedLengthStream did not see all expected bytes before close().'); },
		});
	}
}

// The base of the classes that wrap a TransformStream without inheriting from it.
class GenericTransformStream {
	#stream;
	constructor(transformer) { this.#stream = new TransformStream(transformer); }
	get readable() { return this.#stream.readable; }
	get writable() { return this.#stream.writable; }
}

class TextEncoderStream extends GenericTransformStream {
	constructor() {
		let half = ''; // the first half of a surrogate pair
		super({
			__proto__: null,
			transform(chunk, controller) {
				let s = half + `${chunk}`;
				half = /[\uD800-\uDBFF]$/.test(s) ? s.at(-1) : '';
				s = s.slice(0, s.length - half.length);
				if (s !== '') controller.enqueue(new Uint8Array(core.host.encode(core.toUSVString(s))));
			},
			flush(controller) { if (half !== '') controller.enqueue(new Uint8Array([0xEF, 0xBF, 0xBD])); },
		});
	}
	get encoding() { return 'utf-8'; }
}

class TextDecoderStream extends GenericTransformStream {
	#decoder;
	constructor(label, init) {
		const decoder = new globalThis.TextDecoder(label, init);
		const give = (s, controller) => { if (s !== '') controller.enqueue(s); };
		super({
			__proto__: null,
			transform(chunk, controller) { give(decoder.decode(bytesOf(chunk), { __proto__: null, stream: true }), controller); },
			flush(controller) { give(decoder.decode(), controller); },
		});
		this.#decoder = decoder;
	}
	get encoding() { return this.#decoder.encoding; }
	get fatal() { return this.#decoder.fatal; }
	get ignoreBOM() { return this.#decoder.ignoreBOM; }
}

// codec returns a transformer for a Go function that maps a chunk to an ArrayBuffer, and flushes
// when called without one.
const codec = (make, format) => {
	const code = make(`${format}`);
	const give = (buffer, controller) => { if (buffer.byteLength > 0) controller.enqueue(new Uint8Array(buffer)); };
	return {
		__proto__: null,
		transform(chunk, controller) { give(code(bytesOf(chunk)), controller); },
		flush(controller) { give(code(), controller); },
	};
};

class CompressionStream extends GenericTransformStream {
	constructor(format) {
		core.requireArguments(arguments.length, 1, 'CompressionStream');
		super(codec(core.host.compressor, format));
	}
}

class DecompressionStream extends GenericTransformStream {
	constructor(format) {
		core.requireArguments(arguments.length, 1, 'DecompressionStream');
		super(codec(core.host.decompressor, format));
	}
}
