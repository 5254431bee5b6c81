async function readAll(stream) {
	const chunks = [];
	for await (const chunk of stream) chunks.push(chunk);
	return chunks;
}

// source returns a stream, its controller, and the reasons with which it was canceled.
function source(init, strategy) {
	const result = { canceled: [] };
	result.stream = new ReadableStream({
		start(controller) { result.controller = controller; },
		cancel(reason) { result.canceled.push(reason); },
		...init,
	}, strategy);
	return result;
}

// sink returns a stream and the log of calls to its sink.
function sink(init, strategy) {
	const log = [];
	const stream = new WritableStream({
		write(chunk) { log.push(chunk); },
		close() { log.push('close'); },
		abort(reason) { log.push(`abort ${reason}`); },
		...init,
	}, strategy);
	return { stream, log };
}

test('pull stops at the high water mark', async () => {
	let pulls = 0;
	const pull = (c) => c.enqueue(new Uint8Array(4).fill(++pulls));
	const { stream, controller } = source({ pull }, new ByteLengthQueuingStrategy({ highWaterMark: 10 }));
	await idle();
	equal([pulls, controller.desiredSize], [3, -2]);
	equal((await stream.getReader().read()).value, [1, 1, 1, 1]);
	await idle();
	equal(pulls, 4);
});

test('close delivers a long queue in order', async () => {
	const { stream, controller } = source();
	const chunks = Array.from({ length: 1000 }, (_, i) => i);
	for (const chunk of chunks) controller.enqueue(chunk);
	controller.close();
	await fails(() => controller.enqueue(0), 'TypeError');
	equal(await readAll(stream), chunks);
});

test('error discards the queue', async () => {
	const { stream, controller } = source();
	controller.enqueue('a');
	controller.error('broken');
	await fails(stream.getReader().read(), 'broken');
	equal(controller.desiredSize, null);
});

test('invalid arguments', async () => {
	await fails(() => new ReadableStream({ type: 'other' }), 'TypeError');
	await fails(() => new ReadableStream({ pull: 1 }), 'TypeError');
	await fails(() => new WritableStream({}, { highWaterMark: -1 }), 'RangeError');
	await fails(() => new ReadableStream().getReader({ mode: 'byob' }), 'TypeError');
	await fails(() => new ReadableStreamDefaultController(), 'TypeError');
	await fails(() => source({}, { size: () => NaN }).controller.enqueue('a'), 'RangeError');
	await fails(() => ReadableStream.from(1), 'TypeError');
});

test('releaseLock rejects pending reads and loses no chunk', async () => {
	const { stream, controller } = source();
	const reader = stream.getReader();
	await fails(() => stream.getReader(), 'TypeError');
	const read = reader.read();
	reader.releaseLock();
	await fails(read, 'TypeError');
	controller.enqueue('a');
	equal((await stream.getReader().read()).value, 'a');
});

test('leaving a loop cancels unless preventCancel is set', async () => {
	const { stream, canceled } = source({ pull: (c) => c.enqueue('a') });
	for await (const _ of stream.values({ preventCancel: true })) break;
	equal(canceled.length, 0);
	for await (const _ of stream) break;
	equal([canceled.length, stream.locked], [1, false]);
});

test('from reads lazily and closes the iterator', async () => {
	equal(await readAll(ReadableStream.from(['a', Promise.resolve('b')])), ['a', 'b']);
	const log = [];
	const reader = ReadableStream.from(async function* () {
		try {
			for (;;) yield log.push('next');
		} finally {
			log.push('return');
		}
	}()).getReader();
	await reader.read();
	await idle();
	await reader.cancel();
	equal(log, ['next', 'return']);
});

test('tee cancels the source after both branches', async () => {
	const { stream, controller, canceled } = source();
	const [left, right] = stream.tee();
	const first = right.cancel('right');
	const reader = left.getReader();
	controller.enqueue('a');
	equal([(await reader.read()).value, canceled], ['a', []]);
	await Promise.all([first, reader.cancel('left')]);
	equal(canceled, [['left', 'right']]);
});

test('tee of a byte stream copies chunks', async () => {
	const { stream, controller } = source({ type: 'bytes' });
	const [left, right] = stream.tee();
	const read = left.getReader({ mode: 'byob' }).read(new Uint8Array(2));
	await idle();
	controller.enqueue(Uint8Array.of(1, 2, 3));
	controller.close();
	equal((await read).value, [1, 2]);
	(await read).value.fill(0);
	equal(await readAll(right), [[1, 2], [3]]);
});

test('BYOB read transfers the buffer and returns whole elements', async () => {
	const { stream, controller } = source({ type: 'bytes' });
	const reader = stream.getReader({ mode: 'byob' });
	const view = new Uint16Array(4);
	const read = reader.read(view);
	equal(view.length, 0);
	const request = controller.byobRequest;
	request.view.set([1, 1, 7]);
	request.respond(3);
	await fails(() => request.respond(1), 'TypeError');
	equal((await read).value, [257]);
	equal((await reader.read(new Uint8Array(4))).value, [7]);
});

test('BYOB read waits for min bytes or the end', async () => {
	let sent = 0;
	const reader = source({
		type: 'bytes',
		pull(c) {
			if (sent < 5) return c.enqueue(Uint8Array.of(++sent));
			c.close();
			return c.byobRequest.respond(0);
		},
	}).stream.getReader({ mode: 'byob' });
	await fails(reader.read(new Uint8Array(2), { min: 3 }), 'RangeError');
	equal((await reader.read(new Uint8Array(8), { min: 3 })).value, [1, 2, 3]);
	const { value, done } = await reader.read(new Uint8Array(8), { min: 3 });
	equal([value, done], [[4, 5], true]);
});

test('bytes written for a released reader reach the next reader', async () => {
	const { stream, controller } = source({ type: 'bytes', autoAllocateChunkSize: 4 });
	const reader = stream.getReader();
	const abandoned = reader.read();
	reader.releaseLock();
	await fails(abandoned, 'TypeError');
	const read = stream.getReader().read();
	controller.byobRequest.view[0] = 9;
	controller.byobRequest.respond(1);
	equal((await read).value, [9]);
});

test('writer applies backpressure', async () => {
	const { stream, log } = sink({ start: idle }, new CountQueuingStrategy({ highWaterMark: 2 }));
	const writer = stream.getWriter();
	for (const chunk of 'abc') writer.write(chunk);
	equal([writer.desiredSize, log], [-1, []]);
	await writer.ready;
	equal(writer.desiredSize > 0, true);
	await writer.close();
	equal(log, ['a', 'b', 'c', 'close']);
});

test('abort waits for the write in progress', async () => {
	let finishWrite, signal;
	const { stream, log } = sink({ write: (_, c) => new Promise((resolve) => { [finishWrite, signal] = [resolve, c.signal]; }) });
	const writer = stream.getWriter();
	const writes = [writer.write('a'), fails(writer.write('b'), 'stop')];
	await idle();
	const aborted = writer.abort('stop');
	await idle();
	equal([signal.reason, log], ['stop', []]);
	finishWrite();
	await Promise.all([...writes, aborted]);
	equal(log, ['abort stop']);
});

test('pipe propagates close unless prevented', async () => {
	const { stream, log } = sink();
	await ReadableStream.from(['a', 'b']).pipeTo(stream, { preventClose: true });
	await ReadableStream.from(['c']).pipeTo(stream);
	equal(log, ['a', 'b', 'c', 'close']);
});

test('pipe writes chunks already read before it aborts', async () => {
	const [from, to] = [source(), sink()];
	const piped = from.stream.pipeTo(to.stream);
	await idle();
	from.controller.enqueue('a');
	from.controller.error('broken');
	await fails(piped, 'broken');
	equal(to.log, ['a', 'abort broken']);
});

test('pipe cancels the source when a write fails', async () => {
	const from = source({ pull: (c) => c.enqueue('a') });
	await fails(from.stream.pipeTo(sink({ write: () => Promise.reject('full') }).stream), 'full');
	equal(from.canceled, ['full']);
});

test('signal stops a pipe', async () => {
	const [from, to, abort] = [source(), sink(), new AbortController()];
	const piped = from.stream.pipeTo(to.stream, { signal: abort.signal });
	abort.abort('stop');
	await fails(piped, 'stop');
	equal([from.canceled, to.log, from.stream.locked, to.stream.locked], [['stop'], ['abort stop'], false, false]);
});

test('transform waits for a read, and flushes', async () => {
	let calls = 0;
	const output = ReadableStream.from(['a', 'b']).pipeThrough(new TransformStream({
		transform: (chunk, c) => c.enqueue(chunk + ++calls),
		flush: (c) => c.enqueue('end'),
	}));
	await idle();
	equal(calls, 0);
	equal(await readAll(output), ['a1', 'b2', 'end']);
});

test('cancel reaches the transformer and fails a waiting write', async () => {
	const reasons = [];
	const { readable, writable } = new TransformStream({ cancel(reason) { reasons.push(reason); } });
	const write = fails(writable.getWriter().write('a'), 'stop');
	await idle();
	await Promise.all([readable.cancel('stop'), write]);
	equal(reasons, ['stop']);
});

test('an error in cancel fails both sides', async () => {
	const { readable, writable } = new TransformStream({ cancel: () => Promise.reject('broken') });
	await fails(writable.abort('stop'), 'broken');
	await fails(readAll(readable), 'broken');
});

test('terminate closes the output and errors the input', async () => {
	const { readable, writable } = new TransformStream({ start: (c) => c.terminate() });
	equal(await readAll(readable), []);
	await fails(writable.getWriter().write('a'), 'TypeError');
});
