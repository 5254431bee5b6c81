// WritableStream, its controller and its writer.
//
// A sink is an object { start, write, close, abort }, where all but start return promises. At most
// one call to the sink is in progress at a time. A stream that fails during such a call stays in
// the state 'erroring' until the call returns.

const writerLockError = () => new TypeError('This WritableStream is currently locked to a writer.');
const writerReleasedError = () => new TypeError('This WritableStream writer has been released.');
const writableClosedError = () => new TypeError('This WritableStream has been closed.');

// Writable is the state of a WritableStream.
class Writable {
	state = 'writable'; // or 'erroring', 'errored' or 'closed'
	storedError;
	backpressure = false;
	writer;
	abortController = new AbortController();
	#controller = new WritableStreamDefaultController(internal, this);
	#sink;
	#sinkBusy = true; // start, write or close is in progress
	#highWaterMark;
	#sizeOf;
	#writes = new ChunkQueue(); // of { chunk, result }, including the write in progress
	#pendingClose; // a Deferred
	#pendingAbort; // { result, reason, wasErroring }

	constructor(highWaterMark, sizeOf = countChunk) {
		this.#highWaterMark = highWaterMark;
		this.#sizeOf = sizeOf;
	}

	start(sink) {
		this.#sink = sink;
		this.#updateBackpressure();
		afterStart(sink.start(this.#controller), () => this.#sinkReturned(), (error) => this.#sinkFailed(error));
		return this;
	}

	get closingOrClosed() { return this.#pendingClose !== undefined || this.state === 'closed'; }
	get #ended() { return this.state === 'closed' || this.state === 'errored'; }

	get desiredSize() {
		if (this.state === 'writable') return this.#highWaterMark - this.#writes.totalSize;
		return this.state === 'closed' ? 0 : null;
	}

	#updateBackpressure() {
		if (this.state !== 'writable') return;
		const backpressure = !this.#pendingClose && this.desiredSize <= 0;
		if (backpressure === this.backpressure) return;
		this.backpressure = backpressure;
		if (backpressure) this.writer?.ready.reset();
		else this.writer?.ready.resolve();
	}

	write(chunk) {
		const { writer } = this;
		let size = 1;
		try {
			if (this.#sink) size = this.#sizeOf(chunk);
		} catch (error) {
			this.error(error);
		}
		// The size function is user code and may have changed anything.
		if (writer !== this.writer) return rejected(writerReleasedError());
		if (this.state !== 'errored' && this.closingOrClosed) return rejected(writableClosedError());
		if (this.state !== 'writable') return rejected(this.storedError);
		const result = new Deferred();
		try {
			this.#writes.push({ chunk, result }, size);
		} catch (error) {
			this.#writes.push({ chunk, result }, 0); // rejected in order, after the earlier writes
			this.error(error);
		}
		this.#updateBackpressure();
		this.#advance();
		return result.promise;
	}

	close() {
		if (this.#ended || this.#pendingClose) return rejected(writableClosedError());
		const result = this.#pendingClose = new Deferred();
		this.#updateBackpressure();
		this.#advance();
		return result.promise;
	}

	abort(reason) {
		if (!this.#ended) this.abortController.abort(reason);
		if (this.#ended) return resolved(); // an abort listener may have ended the stream
		const { result } = this.#pendingAbort ??= { result: new Deferred(), reason, wasErroring: this.state === 'erroring' };
		this.error(reason);
		return result.promise;
	}

	error(error) {
		if (this.state !== 'writable') return;
		this.state = 'erroring';
		this.storedError = error;
		this.writer?.ready.reject(error);
		this.#advance();
	}

	// #advance starts the next operation if the sink is idle.
	#advance() {
		if (this.#sinkBusy || this.#ended) return;
		if (this.state === 'erroring') this.#finishErroring();
		else if (this.#writes.length > 0) this.#writeToSink();
		else if (this.#pendingClose) this.#closeSink();
	}

	#sinkReturned() {
		this.#sinkBusy = false;
		this.#advance();
	}

	#sinkFailed(error) {
		this.error(error);
		this.#sinkReturned();
	}

	#detachSink() {
		const sink = this.#sink;
		this.#sink = undefined;
		return sink;
	}

	#writeToSink() {
		this.#sinkBusy = true;
		then(this.#sink.write(this.#writes.first.chunk, this.#controller), () => {
			this.#writes.shift().result.resolve();
			this.#updateBackpressure();
			this.#sinkReturned();
		}, (error) => {
			this.#writes.shift().result.reject(error);
			this.#sinkFailed(error);
		});
	}

	// #closeSink closes the sink. The outcome also decides an abort that arrives meanwhile.
	#closeSink() {
		this.#sinkBusy = true;
		then(this.#detachSink().close(), () => {
			this.#pendingClose.resolve();
			this.#pendingAbort?.result.resolve();
			this.#pendingClose = this.#pendingAbort = this.storedError = undefined;
			this.state = 'closed';
			this.writer?.closed.resolve();
		}, (error) => {
			this.#pendingClose.reject(error);
			this.#pendingAbort?.result.reject(error);
			this.#pendingClose = this.#pendingAbort = undefined;
			this.#sinkFailed(error);
		});
	}

	#finishErroring() {
		this.state = 'errored';
		while (this.#writes.length > 0) this.#writes.shift().result.reject(this.storedError);
		const sink = this.#detachSink();
		const abort = this.#pendingAbort;
		if (!abort || abort.wasErroring) {
			abort?.result.reject(this.storedError);
			this.#rejectClose();
			return;
		}
		then(sink.abort(abort.reason), () => {
			abort.result.resolve();
			this.#rejectClose();
		}, (error) => {
			abort.result.reject(error);
			this.#rejectClose();
		});
	}

	#rejectClose() {
		this.#pendingClose?.reject(this.storedError);
		this.#pendingClose = undefined;
		this.writer?.closed.reject(this.storedError);
	}
}

// A Writer holds the lock of a Writable.
class Writer {
	#stream;
	ready = new StatusPromise();
	closed = new StatusPromise();

	constructor(stream) {
		if (stream.writer) throw writerLockError();
		this.#stream = stream;
		stream.writer = this;
		const { state, storedError } = stream;
		if (state === 'erroring' || state === 'errored') this.ready.reject(storedError);
		else if (!stream.backpressure) this.ready.resolve();
		if (state === 'errored') this.closed.reject(storedError);
		if (state === 'closed') this.closed.resolve();
	}

	get stream() {
		if (!this.#stream) throw writerReleasedError();
		return this.#stream;
	}

	release() {
		if (!this.#stream) return;
		const error = writerReleasedError();
		this.ready.reject(error);
		this.closed.reject(error);
		this.#stream.writer = undefined;
		this.#stream = undefined;
	}
}

// writableOf returns the Writable of a WritableStream, and throws for any other value.
let writableOf;

class WritableStream {
	#stream;

	constructor(underlyingSink = undefined, queuingStrategy = undefined) {
		this.#stream = underlyingSink === internal ? queuingStrategy : writableFromSink(underlyingSink, queuingStrategy);
	}

	static {
		writableOf = (value) => {
			if (!core.isObject(value) || !(#stream in value)) throw new TypeError('Expected a WritableStream.');
			return value.#stream;
		};
	}

	get #unlocked() {
		if (this.#stream.writer) throw writerLockError();
		return this.#stream;
	}

	get locked() { return this.#stream.writer !== undefined; }
	abort(reason = undefined) { return attempt(() => this.#unlocked.abort(reason)); }
	close() { return attempt(() => this.#unlocked.close()); }
	getWriter() { return new WritableStreamDefaultWriter(this); }
}

function writableFromSink(underlyingSink, queuingStrategy) {
	const init = toUnderlying(underlyingSink, 'the underlying sink');
	const strategy = new Strategy(queuingStrategy);
	const abort = asyncMethodOf(init, 'abort') ?? succeed;
	const close = asyncMethodOf(init, 'close') ?? succeed;
	const start = methodOf(init, 'start') ?? noop;
	const { type } = init;
	const write = asyncMethodOf(init, 'write') ?? succeed;
	if (type !== undefined) throw new RangeError('A WritableStream cannot have a type.');
	return new Writable(strategy.highWaterMarkOr(1), strategy.sizeOf).start({ start, write, close, abort });
}

class WritableStreamDefaultController {
	#stream;

	constructor(key = undefined, stream = undefined) {
		requireInternal(key);
		this.#stream = stream;
	}

	get signal() { return this.#stream.abortController.signal; }
	error(error = undefined) { this.#stream.error(error); }
}

class WritableStreamDefaultWriter {
	#writer;

	constructor(stream) { this.#writer = new Writer(writableOf(stream)); }

	get closed() { return attempt(() => this.#writer.closed.promise); }
	get desiredSize() { return this.#writer.stream.desiredSize; }
	get ready() { return attempt(() => this.#writer.ready.promise); }
	abort(reason = undefined) { return attempt(() => this.#writer.stream.abort(reason)); }
	close() { return attempt(() => this.#writer.stream.close()); }
	releaseLock() { this.#writer.release(); }
	write(chunk = undefined) { return attempt(() => this.#writer.stream.write(chunk)); }
}
