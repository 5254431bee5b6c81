// The entry point of the streams module.

export default (shared) => {
	core = shared;
	const classes = {
		ReadableStream, ReadableStreamDefaultReader, ReadableStreamDefaultController,
		ReadableStreamBYOBReader, ReadableStreamBYOBRequest, ReadableByteStreamController,
		WritableStream, WritableStreamDefaultWriter, WritableStreamDefaultController,
		TransformStream, TransformStreamDefaultController, ByteLengthQueuingStrategy, CountQueuingStrategy,
		IdentityTransformStream, FixedLengthStream, TextEncoderStream, TextDecoderStream, CompressionStream, DecompressionStream,
	};
	for (const Class of Object.values(classes)) core.applyWebIDL(Class);
	core.defineHidden(ReadableStream.prototype, Symbol.asyncIterator, ReadableStream.prototype.values);
	return { __proto__: null, ...classes, fromBody, exhaust, readAll, toHost, isReadable, isDisturbed };
};
