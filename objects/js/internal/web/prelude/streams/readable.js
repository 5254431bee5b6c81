// ReadableStream, its default controller and its readers.
//
// A source is an object { start, pull, cancel }, where pull and cancel return promises. A read
// request is an object { onChunk, onClose, onError }, of which exactly one is called.

const readerLockError = () => new TypeError('This ReadableStream is currently locked to a reader.');
const readerReleasedError = () => new TypeError('This ReadableStream reader has been released.');

// Readable is the state of a ReadableStream that does not depend on the type of its chunks.
// Subclasses own the queue and implement queuedSize, clearQueue, enqueue, requestClose and serve.
class Readable {
	state = 'readable'; // or 'closed' or 'errored'
	storedError;
	disturbed = false;
	closeRequested = false;
	reader;
	requests = new Queue(); // the reader's pending read requests
	controller; // the public object that is passed to the source
	#source;
	#highWaterMark;
	#started = false;
	#pulling = false;
	#pullAgain = false;

	constructor(highWaterMark) { this.#highWaterMark = highWaterMark; }

	start(source) {
		this.#source = source;
		afterStart(source.start(this.controller), () => {
			this.#started = true;
			this.pullIfNeeded();
		}, (error) => this.error(error));
		return this;
	}

	get acceptsChunks() { return this.state === 'readable' && !this.closeRequested; }
	get wantsChunk() { return this.#started && this.acceptsChunks && (this.requests.length > 0 || this.desiredSize > 0); }

	get desiredSize() {
		if (this.state === 'readable') return this.#highWaterMark - this.queuedSize;
		return this.state === 'closed' ? 0 : null;
	}

	requireOpen() {
		if (!this.acceptsChunks) throw new TypeError('This ReadableStream is closed or errored.');
	}

	// pullIfNeeded asks the source for a chunk. At most one pull is in progress at a time.
	pullIfNeeded() {
		if (!this.wantsChunk) return;
		this.#pullAgain = this.#pulling;
		if (this.#pulling) return;
		this.#pulling = true;
		then(this.#source.pull(this.controller), () => {
			this.#pulling = false;
			if (this.#pullAgain) this.pullIfNeeded();
		}, (error) => this.error(error));
	}

	read(request) {
		this.disturbed = true;
		if (this.state === 'readable') this.serve(request);
		else if (this.state === 'closed') request.onClose();
		else request.onError(this.storedError);
	}

	// close ends the stream. Pending BYOB reads remain until the source returns their buffers.
	close() {
		this.state = 'closed';
		this.#source = undefined;
		this.reader?.closed.resolve();
		if (!this.reader?.byob) this.#closeRequests();
	}

	#closeRequests() {
		for (const request of this.requests.removeAll()) request.onClose();
	}

	error(error) {
		if (this.state !== 'readable') return;
		this.state = 'errored';
		this.storedError = error;
		this.#source = undefined;
		this.clearQueue();
		this.#failReader(error);
	}

	#failReader(error) {
		this.reader?.closed.reject(error);
		for (const request of this.requests.removeAll()) request.onError(error);
	}

	cancel(reason) {
		this.disturbed = true;
		if (this.state === 'closed') return resolved();
		if (this.state === 'errored') return rejected(this.storedError);
		const source = this.#source;
		this.close();
		this.#closeRequests();
		this.clearQueue();
		return then(source.cancel(reason), noop);
	}

	unlock() {
		this.#failReader(readerReleasedError());
		this.reader = undefined;
	}
}

// ValueReadable is a stream of arbitrary values.
class ValueReadable extends Readable {
	controller = new ReadableStreamDefaultController(internal, this);
	#queue = new ChunkQueue();
	#sizeOf;

	constructor(highWaterMark, sizeOf = countChunk) {
		super(highWaterMark);
		this.#sizeOf = sizeOf;
	}

	get queuedSize() { return this.#queue.totalSize; }
	clearQueue() { this.#queue.clear(); }

	enqueue(chunk) {
		if (!this.acceptsChunks) return;
		if (this.requests.length > 0) {
			this.requests.shift().onChunk(chunk);
		} else {
			try {
				this.#queue.push(chunk, this.#sizeOf(chunk));
			} catch (error) {
				this.error(error);
				throw error;
			}
		}
		this.pullIfNeeded();
	}

	// requestClose closes the stream once its queue has been read.
	requestClose() {
		if (!this.acceptsChunks) return;
		this.closeRequested = true;
		if (this.#queue.length === 0) this.close();
	}

	serve(request) {
		if (this.#queue.length === 0) {
			this.requests.push(request);
			this.pullIfNeeded();
			return;
		}
		const chunk = this.#queue.shift();
		if (this.closeRequested && this.#queue.length === 0) this.close();
		else this.pullIfNeeded();
		request.onChunk(chunk);
	}
}

// A Reader holds the lock of a Readable.
class Reader {
	#stream;
	byob;
	closed = new StatusPromise();

	constructor(stream, byob = false) {
		if (stream.reader) throw readerLockError();
		if (byob && !(stream instanceof ByteReadable)) throw new TypeError('This ReadableStream does not support BYOB reads.');
		this.#stream = stream;
		this.byob = byob;
		stream.reader = this;
		if (stream.state === 'closed') this.closed.resolve();
		if (stream.state === 'errored') this.closed.reject(stream.storedError);
	}

	get stream() {
		if (!this.#stream) throw readerReleasedError();
		return this.#stream;
	}

	release() {
		this.#stream?.unlock();
		this.#stream = undefined;
	}
}

// A PromiseRequest is a read request that settles the promise returned by read().
class PromiseRequest {
	#resolve;
	onError;

	constructor(resolve, reject) {
		this.#resolve = resolve;
		this.onError = reject;
	}

	onChunk(value) { this.#resolve({ value, done: false }); }
	onClose(value) { this.#resolve({ value, done: true }); }
}

// readableOf returns the Readable of a ReadableStream, and throws for any other value.
let readableOf;

class ReadableStream {
	#stream;

	constructor(underlyingSource = undefined, queuingStrategy = undefined) {
		this.#stream = underlyingSource === internal ? queuingStrategy : readableFromSource(underlyingSource, queuingStrategy);
	}

	static {
		readableOf = (value) => {
			if (!core.isObject(value) || !(#stream in value)) throw new TypeError('Expected a ReadableStream.');
			return value.#stream;
		};
	}

	static from(iterable) { return new ReadableStream(internal, readableFromIterable(iterable)); }

	get locked() { return this.#stream.reader !== undefined; }

	cancel(reason = undefined) {
		return attempt(() => {
			if (this.#stream.reader) throw readerLockError();
			return this.#stream.cancel(reason);
		});
	}

	getReader(init = undefined) {
		const { mode } = core.toDictionary(init, 'getReader\'s options');
		if (mode === undefined) return new ReadableStreamDefaultReader(this);
		if (`${mode}` !== 'byob') throw new TypeError('The mode of a reader must be \'byob\' or undefined.');
		return new ReadableStreamBYOBReader(this);
	}

	pipeThrough(pair, init = undefined) {
		const source = this.#stream;
		const { readable } = core.toDictionary(pair, 'the transform stream');
		readableOf(readable);
		markHandled(new Pipe(source, writableOf(pair.writable), init).run());
		return readable;
	}

	pipeTo(destination, init = undefined) { return attempt(() => new Pipe(this.#stream, writableOf(destination), init).run()); }

	tee() {
		const tee = this.#stream instanceof ByteReadable ? new ByteTee(this.#stream) : new ValueTee(this.#stream);
		return tee.branches.map((branch) => new ReadableStream(internal, branch));
	}

	values(init = undefined) { return new StreamIterator(this.#stream, !!core.toDictionary(init, 'the iterator\'s options').preventCancel); }
}

function readableFromSource(underlyingSource, queuingStrategy) {
	const init = toUnderlying(underlyingSource, 'the underlying source');
	const strategy = new Strategy(queuingStrategy);
	let { autoAllocateChunkSize } = init;
	if (autoAllocateChunkSize !== undefined) autoAllocateChunkSize = toCount(autoAllocateChunkSize, 'autoAllocateChunkSize');
	const source = {
		cancel: asyncMethodOf(init, 'cancel') ?? succeed,
		pull: asyncMethodOf(init, 'pull') ?? succeed,
		start: methodOf(init, 'start') ?? noop,
	};
	const { type } = init;
	if (type === undefined) return new ValueReadable(strategy.highWaterMarkOr(1), strategy.sizeOf).start(source);
	if (`${type}` !== 'bytes') throw new TypeError('The type of a ReadableStream must be \'bytes\' or undefined.');
	if (strategy.sizeOf) throw new RangeError('The queuing strategy of a byte stream cannot have a size function.');
	if (autoAllocateChunkSize === 0) throw new TypeError('autoAllocateChunkSize must be greater than 0.');
	return new ByteReadable(strategy.highWaterMarkOr(0), autoAllocateChunkSize).start(source);
}

function readableFromIterable(iterable) {
	const requireObject = (value) => {
		if (!core.isObject(value)) throw new TypeError('ReadableStream.from: an iterator and its results must be objects.');
		return value;
	};
	const openAsync = iterable?.[Symbol.asyncIterator];
	const open = openAsync ?? iterable?.[Symbol.iterator];
	if (typeof open !== 'function') throw new TypeError('ReadableStream.from: the argument must be iterable.');
	const iterator = requireObject(Reflect.apply(open, iterable, []));
	const { next } = iterator;
	const stream = new ValueReadable(0);
	return stream.start({
		start: noop,
		async pull() {
			const result = requireObject(await Reflect.apply(next, iterator, []));
			if (result.done) stream.requestClose();
			else stream.enqueue(openAsync ? result.value : await result.value);
		},
		async cancel(reason) {
			const close = iterator.return;
			if (close !== undefined && close !== null) requireObject(await Reflect.apply(close, iterator, [reason]));
		},
	});
}

class ReadableStreamDefaultController {
	#stream;

	constructor(key = undefined, stream = undefined) {
		requireInternal(key);
		this.#stream = stream;
	}

	get desiredSize() { return this.#stream.desiredSize; }

	close() {
		this.#stream.requireOpen();
		this.#stream.requestClose();
	}

	enqueue(chunk = undefined) {
		this.#stream.requireOpen();
		this.#stream.enqueue(chunk);
	}

	error(error = undefined) { this.#stream.error(error); }
}

class ReadableStreamDefaultReader {
	#reader;

	constructor(stream) { this.#reader = new Reader(readableOf(stream)); }

	get closed() { return attempt(() => this.#reader.closed.promise); }
	cancel(reason = undefined) { return attempt(() => this.#reader.stream.cancel(reason)); }
	read() { return new Promise((resolve, reject) => this.#reader.stream.read(new PromiseRequest(resolve, reject))); }
	releaseLock() { this.#reader.release(); }
}

// A StreamIterator is the async iterator of a ReadableStream. Its calls run one after another.
class StreamIterator {
	#reader; // undefined once iteration has ended
	#preventCancel;
	#lastCall; // undefined while no call is in progress

	constructor(stream, preventCancel) {
		this.#reader = new Reader(stream);
		this.#preventCancel = preventCancel;
	}

	static {
		const { prototype } = this;
		Object.setPrototypeOf(prototype, Object.getPrototypeOf(Object.getPrototypeOf(async function* () {}).prototype));
		delete prototype.constructor;
		for (const name of ['next', 'return']) Object.defineProperty(prototype, name, { __proto__: null, enumerable: true });
		Object.defineProperty(prototype, Symbol.toStringTag, { __proto__: null, value: 'ReadableStream AsyncIterator', configurable: true });
	}

	next() { return attempt(() => this.#serialize(() => this.#read())); }
	return(value) { return attempt(() => this.#serialize(() => this.#stop(value))); }

	#serialize(step) {
		// WebIDL settles a call one microtask after its step, which gives the source time to pull.
		const call = this.#lastCall ? then(this.#lastCall, step, step) : then(step());
		const onSettled = () => { if (this.#lastCall === call) this.#lastCall = undefined; };
		this.#lastCall = call;
		then(call, onSettled, onSettled);
		return then(call); // a new promise, so that an unhandled rejection is still reported
	}

	#read() {
		if (!this.#reader) return resolved({ value: undefined, done: true });
		return new Promise((resolve, reject) => this.#reader.stream.read({
			onChunk: (value) => resolve({ value, done: false }),
			onClose: () => {
				this.#release();
				resolve({ value: undefined, done: true });
			},
			onError: (error) => {
				this.#release();
				reject(error);
			},
		}));
	}

	#stop(value) {
		const canceled = this.#reader && !this.#preventCancel ? this.#reader.stream.cancel(value) : resolved();
		this.#release();
		return then(canceled, () => ({ value, done: true }));
	}

	#release() {
		this.#reader?.release();
		this.#reader = undefined;
	}
}
