// Conversions between streams and the bodies of requests and responses.

const bytesOf = (chunk) => {
	if (!core.isBytes(chunk)) throw new TypeError('This stream carries bytes, but received an object of non-ArrayBuffer/ArrayBufferView type.');
	return chunk instanceof ArrayBuffer ? new Uint8Array(chunk) : new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength);
};

// open makes a stream of a body's source: a string, an ArrayBuffer, or a body in Go.
function open(source) {
	if (typeof source !== 'function') {
		const bytes = new Uint8Array(typeof source === 'string' ? core.host.encode(source) : source.slice(0));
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
			const chunk = await source(core.wantChunk);
			if (chunk !== undefined) {
				controller.enqueue(new Uint8Array(chunk));
				return;
			}
			controller.close();
			controller.byobRequest?.respond(0);
		},
		cancel() { source(core.wantEnd); },
	}, { __proto__: null, highWaterMark: 0 });
}

// exhaust makes a stream what a used body's is: locked, disturbed, and without more to read.
function exhaust(stream) {
	stream.getReader().cancel().catch(noop);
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
	const [body, write, closed] = core.host.pipe();
	const reader = stream.getReader();
	let over = false;
	closed.then((reason) => {
		if (!over && reason !== undefined) reader.cancel(new TypeError(reason)).catch(noop);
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
			write(undefined, core.isObject(error) ? `${error.message}` : `${error}`);
			reader.cancel(error).catch(noop);
		}
	})();
	return body;
}

const isReadable = (value) => value instanceof ReadableStream;
const isDisturbed = (stream) => readableOf(stream).disturbed;
