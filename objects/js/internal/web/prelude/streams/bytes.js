// Readable byte streams and BYOB ("bring your own buffer") reads. A buffer that is handed to the
// stream is transferred, so its previous holder cannot modify it afterwards.

const transferBuffer = Function.prototype.call.bind(ArrayBuffer.prototype.transferToFixedLength);
const typedArrayName = Function.prototype.call.bind(
	Object.getOwnPropertyDescriptor(Object.getPrototypeOf(Uint8Array.prototype), Symbol.toStringTag).get,
);

// viewClassOf returns the built-in class of a view, ignoring subclasses such as Node's Buffer.
const viewClassOf = (view) => (view instanceof DataView ? DataView : globalThis[typedArrayName(view)]);
const copyBytes = (view) => new Uint8Array(view.buffer, view.byteOffset, view.byteLength).slice();

function requireAttached(buffer) {
	if (buffer.detached) throw new TypeError('The ArrayBuffer is detached.');
}

function requireView(value) {
	if (!ArrayBuffer.isView(value)) throw new TypeError('Expected an ArrayBufferView.');
	requireAttached(value.buffer);
}

function requireNonEmptyView(value) {
	requireView(value);
	if (value.byteLength === 0) throw new TypeError('The ArrayBufferView must not be empty.');
}

// A ReadBuffer is the destination of a pending read: the standard's "pull-into descriptor".
class ReadBuffer {
	buffer;
	bufferLength;
	offset;
	capacity;
	filled = 0;
	minimum; // the read completes once this many bytes are filled
	elementSize;
	orphaned = false; // the reader was released; filled bytes go to the stream's queue
	#View;

	constructor(view, minElements) {
		this.#View = viewClassOf(view);
		this.elementSize = this.#View.BYTES_PER_ELEMENT ?? 1;
		this.minimum = minElements * this.elementSize;
		this.offset = view.byteOffset;
		this.capacity = view.byteLength;
		this.buffer = transferBuffer(view.buffer);
		this.bufferLength = this.buffer.byteLength;
	}

	get unfilled() { return new Uint8Array(this.buffer, this.offset + this.filled, this.capacity - this.filled); }

	// removeLast removes the last count filled bytes and returns a copy of them.
	removeLast(count) {
		this.filled -= count;
		return this.unfilled.slice(0, count);
	}

	toView() { return new this.#View(transferBuffer(this.buffer), this.offset, this.filled / this.elementSize); }
}

class ByteReadable extends Readable {
	controller = new ReadableByteStreamController(internal, this);
	queuedSize = 0;
	#queue = new Queue(); // of { bytes }, where bytes is the unread part of a chunk
	#buffers = new Queue(); // of ReadBuffer; only the first can be partly filled or orphaned
	#autoAllocateChunkSize;
	#loan; // { stream, view, request } while the source has access to the first buffer

	constructor(highWaterMark, autoAllocateChunkSize) {
		super(highWaterMark);
		this.#autoAllocateChunkSize = autoAllocateChunkSize;
	}

	get loan() {
		if (!this.#loan && this.#buffers.length > 0) {
			this.#loan = { stream: this, view: this.#buffers.first.unfilled, request: null };
			this.#loan.request = new ReadableStreamBYOBRequest(internal, this.#loan);
		}
		return this.#loan;
	}

	#revokeLoan() {
		if (this.#loan) this.#loan.stream = this.#loan.view = null;
		this.#loan = undefined;
	}

	clearQueue() {
		this.#revokeLoan();
		this.#buffers.removeAll();
		this.#queue.removeAll();
		this.queuedSize = 0;
	}

	// unlock keeps the first buffer, because the source may be writing to it.
	unlock() {
		const [first] = this.#buffers.removeAll();
		if (first) {
			first.orphaned = true;
			this.#buffers.push(first);
		}
		super.unlock();
	}

	requestClose() {
		if (!this.acceptsChunks) return;
		this.closeRequested = true;
		if (this.queuedSize > 0) return;
		const { first } = this.#buffers;
		if (first && first.filled % first.elementSize !== 0) throw this.#failTruncated();
		this.close();
	}

	#failTruncated() {
		const error = new TypeError('The stream closed with too few bytes to complete the read.');
		this.error(error);
		return error;
	}

	enqueue(chunk) {
		if (!this.acceptsChunks) return;
		const { byteOffset, byteLength } = chunk;
		const bytes = new Uint8Array(transferBuffer(chunk.buffer), byteOffset, byteLength);
		const { first } = this.#buffers;
		if (first) {
			first.buffer = transferBuffer(first.buffer);
			this.#revokeLoan();
			if (first.orphaned) this.#requeueOrphan();
		}
		this.#push(bytes);
		// Default reads receive queued chunks as they are and need no auto-allocated buffer.
		this.#serveFromQueue([], this.reader?.byob);
		this.pullIfNeeded();
	}

	#push(bytes) {
		if (bytes.length === 0) return;
		this.#queue.push({ bytes });
		this.queuedSize += bytes.length;
	}

	// #shift removes at most limit bytes from the first queued chunk.
	#shift(limit = Infinity) {
		const entry = this.#queue.first;
		let { bytes } = entry;
		if (bytes.length <= limit) {
			this.#queue.shift();
		} else {
			entry.bytes = bytes.subarray(limit);
			bytes = bytes.subarray(0, limit);
		}
		this.queuedSize -= bytes.length;
		return bytes;
	}

	#requeueOrphan() {
		const orphan = this.#buffers.shift();
		this.#push(orphan.removeLast(orphan.filled));
	}

	// #fill moves queued bytes to target and reports whether its read is complete. A complete read
	// takes only whole elements.
	#fill(target) {
		const available = Math.min(target.capacity, target.filled + this.queuedSize);
		const aligned = available - available % target.elementSize;
		const complete = aligned >= target.minimum;
		const end = complete ? aligned : available;
		while (target.filled < end) {
			const bytes = this.#shift(end - target.filled);
			target.unfilled.set(bytes);
			target.filled += bytes.length;
		}
		return complete;
	}

	// #serveFromQueue completes pending reads, first with chunks and then with queued bytes. All
	// state is updated before any read completes, because resolving a promise can run user code.
	#serveFromQueue(chunks = [], useBuffers = true) {
		while (chunks.length < this.requests.length && this.queuedSize > 0) {
			if (!useBuffers || this.#buffers.length === 0) {
				if (this.#buffers.length > 0) this.#buffers.shift();
				chunks.push(this.#shift());
			} else if (this.#fill(this.#buffers.first)) {
				chunks.push(this.#buffers.shift().toView());
			}
		}
		const requests = chunks.map(() => this.requests.shift());
		requests.forEach((request, i) => request.onChunk(chunks[i]));
	}

	#deliver(request, chunk) {
		if (this.closeRequested && this.queuedSize === 0) this.close();
		else this.pullIfNeeded();
		request.onChunk(chunk);
	}

	serve(request) {
		if (this.queuedSize > 0) {
			this.#deliver(request, this.#shift());
			return;
		}
		try {
			if (this.#autoAllocateChunkSize) this.#buffers.push(new ReadBuffer(new Uint8Array(this.#autoAllocateChunkSize), 1));
		} catch (error) {
			request.onError(error);
			return;
		}
		this.requests.push(request);
		this.pullIfNeeded();
	}

	readInto(view, minElements, request) {
		this.disturbed = true;
		if (this.state === 'errored') {
			request.onError(this.storedError);
			return;
		}
		const target = new ReadBuffer(view, minElements);
		if (this.#buffers.length > 0) {
			this.#buffers.push(target);
			this.requests.push(request);
		} else if (this.state === 'closed') {
			request.onClose(target.toView());
		} else if (this.#fill(target)) {
			this.#deliver(request, target.toView());
		} else if (this.closeRequested) {
			request.onError(this.#failTruncated());
		} else {
			this.#buffers.push(target);
			this.requests.push(request);
			this.pullIfNeeded();
		}
	}

	// respond records that the source wrote count bytes to the first buffer. view is given if the
	// source has transferred that buffer.
	respond(count, view) {
		const { first } = this.#buffers;
		const closed = this.state === 'closed';
		if (closed !== (count === 0)) throw new TypeError('The number of bytes written must be 0 if, and only if, the stream is closed.');
		if (view && (view.byteOffset !== first.offset + first.filled || view.buffer.byteLength !== first.bufferLength)) {
			throw new RangeError('The view must have the same offset and buffer length as the view of the BYOB request.');
		}
		if (first.filled + count > first.capacity) throw new RangeError('More bytes were written than the BYOB request asked for.');
		first.buffer = transferBuffer((view ?? first).buffer);
		first.filled += count;
		this.#revokeLoan();
		if (closed) {
			const buffers = this.#buffers.removeAll().filter((buffer) => !buffer.orphaned);
			this.requests.removeAll().forEach((request, i) => request.onClose(buffers[i].toView()));
		} else if (first.orphaned) {
			this.#requeueOrphan();
			this.#serveFromQueue();
		} else if (first.filled >= first.minimum) {
			this.#push(first.removeLast(first.filled % first.elementSize));
			this.#serveFromQueue([this.#buffers.shift().toView()]);
		}
		this.pullIfNeeded();
	}
}

class ReadableByteStreamController {
	#stream;

	constructor(key = undefined, stream = undefined) {
		requireInternal(key);
		this.#stream = stream;
	}

	get byobRequest() { return this.#stream.loan?.request ?? null; }
	get desiredSize() { return this.#stream.desiredSize; }

	close() {
		this.#stream.requireOpen();
		this.#stream.requestClose();
	}

	enqueue(chunk) {
		requireNonEmptyView(chunk);
		this.#stream.requireOpen();
		this.#stream.enqueue(chunk);
	}

	error(error = undefined) { this.#stream.error(error); }
}

class ReadableStreamBYOBRequest {
	#loan;

	constructor(key = undefined, loan = undefined) {
		requireInternal(key);
		this.#loan = loan;
	}

	get #stream() {
		if (!this.#loan.stream) throw new TypeError('This ReadableStreamBYOBRequest has been invalidated.');
		return this.#loan.stream;
	}

	get view() { return this.#loan.view; }

	respond(bytesWritten) {
		const count = toCount(bytesWritten, 'bytesWritten');
		const stream = this.#stream;
		requireAttached(this.#loan.view.buffer);
		stream.respond(count);
	}

	respondWithNewView(view) {
		requireView(view);
		this.#stream.respond(view.byteLength, view);
	}
}

class ReadableStreamBYOBReader {
	#reader;

	constructor(stream) { this.#reader = new Reader(readableOf(stream), true); }

	get closed() { return attempt(() => this.#reader.closed.promise); }
	cancel(reason = undefined) { return attempt(() => this.#reader.stream.cancel(reason)); }

	read(view, init = undefined) {
		return new Promise((resolve, reject) => {
			const { min = 1 } = core.toDictionary(init, 'read\'s options');
			const minElements = toCount(min, 'min');
			requireNonEmptyView(view);
			if (minElements === 0) throw new TypeError('min must be greater than 0.');
			if (minElements > (view.length ?? view.byteLength)) throw new RangeError('min must not exceed the length of the view.');
			this.#reader.stream.readInto(view, minElements, new PromiseRequest(resolve, reject));
		});
	}

	releaseLock() { this.#reader.release(); }
}
