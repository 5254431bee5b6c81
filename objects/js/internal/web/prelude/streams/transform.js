// TransformStream and its controller.

// A Transform connects a Writable to a Readable. A write waits until the readable side has pulled,
// which passes backpressure through.
class Transform {
	readable;
	writable;
	#controller = new TransformStreamDefaultController(internal, this);
	#transformer; // { start, transform, flush, cancel }
	#demand = new Deferred(); // pending while the readable side applies backpressure
	#finished; // the outcome of flush or cancel; only one of them runs, once
	#stopped = false; // errored or terminated: cancel is no longer called

	constructor(transformer, readable, writable) {
		const started = new Deferred();
		const start = () => started.promise;
		this.#transformer = transformer;
		this.writable = writable.start({
			start,
			write: (chunk) => this.#write(chunk),
			close: () => this.#finish(() => transformer.flush(this.#controller), readable, () => readable.requestClose()),
			abort: (reason) => this.#finish(() => this.#cancel(reason), readable, () => readable.error(reason)),
		});
		this.readable = readable.start({
			start,
			pull: () => {
				this.#demand.resolve();
				return resolved();
			},
			cancel: (reason) => this.#finish(() => this.#cancel(reason), writable, () => this.#errorWritable(reason)),
		});
		started.resolve(transformer.start(this.#controller));
	}

	#write(chunk) {
		if (!this.#demand.pending) return this.#transform(chunk);
		return then(this.#demand.promise, () => this.#transform(chunk));
	}

	#transform(chunk) {
		if (this.writable.state === 'erroring') return rejected(this.writable.storedError);
		// The readable side is being canceled, which is about to error the writable side.
		if (this.#finished) return then(this.#finished.promise, () => rejected(this.writable.storedError));
		const { transform } = this.#transformer;
		return then(transform ? transform(chunk, this.#controller) : attempt(() => this.enqueue(chunk)), undefined, (error) => {
			this.error(error);
			throw error;
		});
	}

	#cancel(reason) { return this.#stopped ? resolved() : this.#transformer.cancel(reason); }

	// #finish runs the transformer's last callback when one side ends, and then ends the other side.
	#finish(callback, otherSide, endOtherSide) {
		if (this.#finished) return this.#finished.promise;
		const finished = this.#finished = new Deferred();
		then(callback(), () => {
			if (otherSide.state === 'errored') {
				finished.reject(otherSide.storedError);
				return;
			}
			endOtherSide();
			finished.resolve();
		}, (error) => {
			otherSide.error(error);
			this.#demand.resolve();
			finished.reject(error);
		});
		return finished.promise;
	}

	#errorWritable(error) {
		this.#stopped = true;
		this.writable.error(error);
		this.#demand.resolve(); // lets a waiting write fail
	}

	enqueue(chunk) {
		this.readable.requireOpen();
		try {
			this.readable.enqueue(chunk);
		} catch (error) {
			this.#errorWritable(error);
			throw this.readable.storedError;
		}
		if (!this.readable.wantsChunk && !this.#demand.pending) this.#demand = new Deferred();
	}

	error(error) {
		this.readable.error(error);
		this.#errorWritable(error);
	}

	terminate() {
		this.readable.requestClose();
		this.#errorWritable(new TypeError('This TransformStream has been terminated.'));
	}
}

class TransformStream {
	#readable;
	#writable;

	constructor(transformer = undefined, writableStrategy = undefined, readableStrategy = undefined) {
		const init = toUnderlying(transformer, 'the transformer');
		const input = new Strategy(writableStrategy);
		const output = new Strategy(readableStrategy);
		const cancel = asyncMethodOf(init, 'cancel') ?? succeed;
		const flush = asyncMethodOf(init, 'flush') ?? succeed;
		const { readableType } = init;
		const start = methodOf(init, 'start') ?? noop;
		const transform = asyncMethodOf(init, 'transform');
		if (init.writableType !== undefined || readableType !== undefined) {
			throw new RangeError('A TransformStream cannot have a readableType or a writableType.');
		}
		const { readable, writable } = new Transform(
			{ start, transform, flush, cancel },
			new ValueReadable(output.highWaterMarkOr(0), output.sizeOf),
			new Writable(input.highWaterMarkOr(1), input.sizeOf),
		);
		this.#readable = new ReadableStream(internal, readable);
		this.#writable = new WritableStream(internal, writable);
	}

	get readable() { return this.#readable; }
	get writable() { return this.#writable; }
}

class TransformStreamDefaultController {
	#transform;

	constructor(key = undefined, transform = undefined) {
		requireInternal(key);
		this.#transform = transform;
	}

	get desiredSize() { return this.#transform.readable.desiredSize; }
	enqueue(chunk = undefined) { this.#transform.enqueue(chunk); }
	error(error = undefined) { this.#transform.error(error); }
	terminate() { this.#transform.terminate(); }
}
