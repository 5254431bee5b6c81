// Conversions between streams and the bodies of requests and responses.

const bytesOf = (chunk) => {
	if (!core.isBytes(chunk)) throw new TypeError('This stream carries bytes, but received an object of non-ArrayBuffer/ArrayBufferView type.');
	return chunk instanceof ArrayBuffer ? new Uint8Array(chunk) : new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength);
};

// fromBody returns a byte stream over a string, an ArrayBuffer or a Go body handle.
function fromBody(source) {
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
			const chunk = await source(core.opChunk);
			if (chunk !== undefined) {
				controller.enqueue(new Uint8Array(chunk));
				return;
			}
			controller.close();
			controller.byobRequest?.respond(0);
		},
		cancel() { source(core.opCancel); },
	}, { __proto__: null, highWaterMark: 0 });
}

// exhaust leaves a stream locked, disturbed and closed, like the stream of a used body.
function exhaust(stream) {
	stream.getReader().cancel().catch(noop);
}

// readAll reads a stream to its end into one ArrayBuffer.
async function readAll(stream) {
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

// toHost returns a Go body handle that is fed from the stream, with backpressure.
function toHost(stream) {
	const [body, write, closed] = core.host.pipe();
	const reader = stream.getReader();
	let ended = false;
	closed.then((reason) => {
		if (!ended && reason !== undefined) reader.cancel(new TypeError(reason)).catch(noop);
	});
	(async () => {
		try {
			for (;;) {
				const { done, value } = await reader.read();
				if (done) break;
				const wait = write(bytesOf(value));
				if (wait !== undefined) await wait;
			}
			ended = true;
			write();
		} catch (error) {
			ended = true;
			write(undefined, core.isObject(error) ? `${error.message}` : `${error}`);
			reader.cancel(error).catch(noop);
		}
	})();
	return body;
}

const isReadable = (value) => value instanceof ReadableStream;
const isDisturbed = (stream) => readableOf(stream).disturbed;
