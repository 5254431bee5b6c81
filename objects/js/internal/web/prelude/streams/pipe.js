// pipeTo and tee.

// A Pipe copies a Readable to a Writable, and propagates closing and errors in both directions.
class Pipe {
	#source;
	#destination;
	#reader;
	#writer;
	#options;
	#result = new Deferred();
	#stopping = false;
	#unwritten = 0; // chunks that were read and whose write has not settled
	#onFlushed; // called when #unwritten reaches 0
	#removeAbortListener = noop;

	constructor(source, destination, init) {
		const { preventAbort, preventCancel, preventClose, signal } = core.toDictionary(init, 'the pipe\'s options');
		if (signal !== undefined && !core.isSignal(signal)) throw new TypeError('options.signal must be an AbortSignal.');
		if (destination.writer) throw writerLockError();
		this.#options = { preventAbort, preventCancel, preventClose, signal };
		this.#source = source;
		this.#destination = destination;
		this.#reader = new Reader(source);
		this.#writer = new Writer(destination);
		source.disturbed = true;
	}

	// run returns a promise that settles when both streams are unlocked again.
	run() {
		const source = this.#source;
		const destination = this.#destination;
		const { signal } = this.#options;
		if (signal?.aborted) {
			this.#onAbort(signal.reason);
		} else if (source.state === 'errored') {
			this.#onSourceError(source.storedError);
		} else if (destination.state === 'errored') {
			this.#onDestinationError(destination.storedError);
		} else if (source.state === 'closed') {
			this.#onSourceClose();
		} else if (destination.closingOrClosed) {
			this.#onDestinationError(writableClosedError());
		} else {
			if (signal) this.#removeAbortListener = core.onAbort(signal, () => this.#onAbort(signal.reason));
			then(this.#reader.closed.promise, () => this.#onSourceClose(), (error) => this.#onSourceError(error));
			then(this.#writer.closed.promise, undefined, (error) => this.#onDestinationError(error));
			this.#readWhenReady();
		}
		return this.#result.promise;
	}

	#readWhenReady() { then(this.#writer.ready.promise, this.#read, noop); }

	#read = () => {
		if (!this.#stopping) this.#source.read({ onChunk: this.#write, onClose: noop, onError: noop });
	};

	// #write waits for a microtask, so that the source's enqueue() never calls the sink directly.
	#write = (chunk) => {
		this.#unwritten++;
		nextMicrotask(() => {
			if (!this.#result.pending) return;
			then(this.#destination.write(chunk), this.#onWritten, this.#onWritten);
			this.#readWhenReady();
		});
	};

	#onWritten = () => {
		if (--this.#unwritten === 0) this.#onFlushed?.();
	};

	#onAbort(reason) {
		const { preventAbort, preventCancel } = this.#options;
		this.#stop({ error: reason }, () => new Promise((resolve, reject) => {
			const aborted = !preventAbort && this.#destination.state === 'writable' ? this.#destination.abort(reason) : resolved();
			const canceled = !preventCancel && this.#source.state === 'readable' ? this.#source.cancel(reason) : resolved();
			markHandled(canceled);
			then(aborted, () => then(canceled, resolve, reject), reject);
		}));
	}

	#onSourceError(error) { this.#stop({ error }, () => (this.#options.preventAbort ? undefined : this.#destination.abort(error))); }
	#onDestinationError(error) { this.#stop({ error }, () => (this.#options.preventCancel ? undefined : this.#source.cancel(error))); }

	#onSourceClose() {
		const destination = this.#destination;
		this.#stop(undefined, () => {
			if (this.#options.preventClose || destination.closingOrClosed) return undefined;
			return destination.state === 'errored' ? rejected(destination.storedError) : destination.close();
		});
	}

	// #stop finishes writing the chunks already read, calls propagate, and waits for the promise that
	// it may return. failure is { error } or undefined. Only the first call has an effect.
	#stop(failure, propagate) {
		if (this.#stopping) return;
		this.#stopping = true;
		const proceed = () => {
			this.#onFlushed = undefined;
			const propagated = propagate();
			if (propagated) then(propagated, () => this.#settle(failure), (error) => this.#settle({ error }));
			else this.#settle(failure);
		};
		if (this.#destination.state !== 'writable' || this.#destination.closingOrClosed) {
			proceed();
			return;
		}
		nextMicrotask(() => {
			if (this.#unwritten === 0) proceed();
			else this.#onFlushed = proceed;
		});
	}

	#settle(failure) {
		this.#writer.release();
		this.#reader.release();
		this.#removeAbortListener();
		if (failure) this.#result.reject(failure.error);
		else this.#result.resolve();
	}
}

// A Tee feeds two branches from one source, at the pace of the faster branch. The source is
// canceled once both branches are. Subclasses implement readFor(branch, otherBranch).
class Tee {
	source;
	branches;
	#reader;
	#reading = false;
	#waiting = [false, false]; // the branch pulled during the current read
	#canceled = [false, false];
	#reasons = [undefined, undefined];
	#cancelResult = new Deferred();

	constructor(source, newBranch) {
		this.source = source;
		if (source.reader) throw readerLockError();
		this.branches = [0, 1].map((i) => newBranch().start({
			start: noop,
			pull: () => attempt(() => this.#pull(i)),
			cancel: (reason) => this.#cancel(i, reason),
		}));
		this.useReader(false);
	}

	useReader(byob) {
		if (this.#reader?.byob === byob) return;
		this.#reader?.release();
		const reader = this.#reader = new Reader(this.source, byob);
		then(reader.closed.promise, undefined, (error) => {
			if (reader !== this.#reader) return;
			for (const branch of this.branches) branch.error(error);
			this.#sourceEnded();
		});
	}

	#pull(i) {
		if (this.#reading) {
			this.#waiting[i] = true;
			return;
		}
		this.#reading = true;
		this.readFor(this.branches[i], this.branches[1 - i]);
	}

	// request returns a read request. Errors of the source reach the branches one microtask late.
	// Chunks are delayed equally, so that they cannot overtake an error.
	request(distribute, afterClose = noop) {
		return {
			onChunk: (chunk) => nextMicrotask(() => {
				this.#waiting.fill(false);
				distribute(chunk);
				this.#reading = false;
				const next = this.#waiting.indexOf(true);
				if (next >= 0) this.#pull(next);
			}),
			onClose: (view) => {
				// Closing a branch fails if it holds part of a typed array element. The other
				// branch must still close.
				for (const branch of this.branches) markHandled(attempt(() => branch.requestClose()));
				afterClose(view);
				this.#sourceEnded();
			},
			onError: noop,
		};
	}

	#cancel(i, reason) {
		this.#canceled[i] = true;
		this.#reasons[i] = reason;
		if (this.#canceled[1 - i]) this.#cancelResult.resolve(this.source.cancel(this.#reasons));
		return this.#cancelResult.promise;
	}

	#sourceEnded() {
		if (this.#canceled.includes(false)) this.#cancelResult.resolve();
	}
}

// A ValueTee gives the same chunk to both branches.
class ValueTee extends Tee {
	constructor(source) { super(source, () => new ValueReadable(1)); }

	readFor() {
		this.source.read(this.request((chunk) => {
			for (const branch of this.branches) branch.enqueue(chunk);
		}));
	}
}

// A ByteTee gives each branch its own copy. If the branch that pulls has a BYOB read pending, the
// source writes directly to that read's buffer.
class ByteTee extends Tee {
	constructor(source) { super(source, () => new ByteReadable(0)); }

	readFor(branch, other) {
		const { loan } = branch;
		const respond = (stream, view) => { if (stream.loan) stream.respond(view?.byteLength ?? 0, view); };
		const afterClose = (view) => {
			respond(branch, view);
			respond(other);
		};
		this.useReader(loan !== undefined);
		if (loan) {
			this.source.readInto(loan.view, 1, this.request((view) => {
				const copy = copyBytes(view);
				respond(branch, view);
				other.enqueue(copy);
			}, afterClose));
			return;
		}
		this.source.read(this.request((chunk) => {
			const copy = copyBytes(chunk);
			this.branches[0].enqueue(chunk);
			this.branches[1].enqueue(copy);
		}, afterClose));
	}
}
