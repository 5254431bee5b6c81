// Streams: the standard's classes from web-streams-polyfill, which stands above this in the same module, and what joins them to bodies.

// No name of a global may be declared outside of this function: the file above uses them.
export default (shared) => {
	const {
		ReadableStream, WritableStream, TransformStream, ReadableStreamDefaultReader, ReadableStreamBYOBReader, ReadableStreamDefaultController,
		ReadableByteStreamController, ReadableStreamBYOBRequest, WritableStreamDefaultWriter, WritableStreamDefaultController,
		TransformStreamDefaultController, ByteLengthQueuingStrategy, CountQueuingStrategy,
	} = exports;
	const { ArrayBuffer, Number, TypeError, Uint8Array } = globalThis;
	const { finish, host, ignore, isBytes, isObject, text, wantChunk, wantEnd } = shared;

	const bytesOf = (chunk) => {
		if (!isBytes(chunk)) throw new TypeError('This stream carries bytes, but received an object of non-ArrayBuffer/ArrayBufferView type.');
		return chunk instanceof ArrayBuffer ? new Uint8Array(chunk) : new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength);
	};

	// open makes a stream of a body's source: a string, an ArrayBuffer, or a body in Go.
	function open(source) {
		if (typeof source !== 'function') {
			const bytes = new Uint8Array(typeof source === 'string' ? host.encode(source) : source.slice(0));
			return new ReadableStream({
				__proto__: null,
				type: 'bytes',
				start(controller) {
					if (bytes.length > 0) controller.enqueue(bytes);
					controller.close();
				},
			});
		}
		return new ReadableStream({
			__proto__: null,
			type: 'bytes',
			async pull(controller) {
				const chunk = await source(wantChunk);
				if (chunk !== undefined) {
					controller.enqueue(new Uint8Array(chunk));
					return;
				}
				controller.close();
				controller.byobRequest?.respond(0);
			},
			cancel() { source(wantEnd); },
		}, { __proto__: null, highWaterMark: 0 });
	}

	// exhaust makes a stream what a used body's is: locked, disturbed, and without more to read.
	function exhaust(stream) {
		stream.getReader().cancel().catch(ignore);
	}

	// collect returns a promise for all that a stream has, as one ArrayBuffer.
	async function collect(stream) {
		const reader = stream.getReader();
		const chunks = [];
		let length = 0;
		for (;;) {
			const { done, value } = await reader.read();
			if (done) break;
			const bytes = bytesOf(value);
			chunks.push(bytes);
			length += bytes.length;
		}
		const all = new Uint8Array(length);
		let at = 0;
		for (const chunk of chunks) {
			all.set(chunk, at);
			at += chunk.length;
		}
		return all.buffer;
	}

	// leave returns a body in Go that has what the stream gives, as fast as somebody reads it there.
	function leave(stream) {
		const [body, write, closed] = host.pipe();
		const reader = stream.getReader();
		let over = false;
		closed.then((reason) => {
			if (!over && reason !== undefined) reader.cancel(new TypeError(reason)).catch(ignore);
		});
		(async () => {
			try {
				for (;;) {
					const { done, value } = await reader.read();
					if (done) break;
					const wait = write(bytesOf(value));
					if (wait !== undefined) await wait;
				}
				over = true;
				write();
			} catch (error) {
				over = true;
				write(undefined, isObject(error) ? `${error.message}` : `${error}`);
				reader.cancel(error).catch(ignore);
			}
		})();
		return body;
	}

	const isReadable = (value) => value instanceof ReadableStream;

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

	// Classes that have a TransformStream but are none.
	class Pair {
		#stream;
		constructor(transformer) { this.#stream = new TransformStream(transformer); }
		get readable() { return this.#stream.readable; }
		get writable() { return this.#stream.writable; }
	}

	class TextEncoderStream extends Pair {
		constructor() {
			let half = ''; // the first half of a surrogate pair
			super({
				__proto__: null,
				transform(chunk, controller) {
					let s = half + `${chunk}`;
					half = /[\uD800-\uDBFF]$/.test(s) ? s.at(-1) : '';
					s = s.slice(0, s.length - half.length);
					if (s !== '') controller.enqueue(new Uint8Array(host.encode(text(s))));
				},
				flush(controller) { if (half !== '') controller.enqueue(new Uint8Array([0xEF, 0xBF, 0xBD])); },
			});
		}
		get encoding() { return 'utf-8'; }
	}

	class TextDecoderStream extends Pair {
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

	// A codec in Go takes a chunk and returns an ArrayBuffer; without a chunk it ends.
	const codec = (make, format) => {
		const code = make(`${format}`);
		const give = (buffer, controller) => { if (buffer.byteLength > 0) controller.enqueue(new Uint8Array(buffer)); };
		return {
			__proto__: null,
			transform(chunk, controller) { give(code(bytesOf(chunk)), controller); },
			flush(controller) { give(code(), controller); },
		};
	};

	class CompressionStream extends Pair {
		constructor(format) {
			shared.demand(arguments.length, 1, 'CompressionStream');
			super(codec(host.compressor, format));
		}
	}

	class DecompressionStream extends Pair {
		constructor(format) {
			shared.demand(arguments.length, 1, 'DecompressionStream');
			super(codec(host.decompressor, format));
		}
	}

	for (const Class of [IdentityTransformStream, FixedLengthStream, TextEncoderStream, TextDecoderStream, CompressionStream, DecompressionStream]) finish(Class);
	for (const name of ['ReadableStream', 'WritableStream', 'TransformStream']) host.opaque(exports[name].prototype, name);

	return {
		__proto__: null,
		ReadableStream, WritableStream, TransformStream, ReadableStreamDefaultReader, ReadableStreamBYOBReader, ReadableStreamDefaultController,
		ReadableByteStreamController, ReadableStreamBYOBRequest, WritableStreamDefaultWriter, WritableStreamDefaultController,
		TransformStreamDefaultController, ByteLengthQueuingStrategy, CountQueuingStrategy,
		IdentityTransformStream, FixedLengthStream, TextEncoderStream, TextDecoderStream, CompressionStream, DecompressionStream,
		open, exhaust, collect, leave, isReadable,
	};
};
