// The globals of the parts, what there is not, and what Go asks of this module.

later('streams', [
	'ReadableStream', 'ReadableStreamDefaultReader', 'ReadableStreamBYOBReader', 'ReadableStreamDefaultController', 'ReadableByteStreamController',
	'ReadableStreamBYOBRequest', 'WritableStream', 'WritableStreamDefaultWriter', 'WritableStreamDefaultController', 'TransformStream',
	'TransformStreamDefaultController', 'ByteLengthQueuingStrategy', 'CountQueuingStrategy', 'IdentityTransformStream', 'FixedLengthStream',
	'TextEncoderStream', 'TextDecoderStream', 'CompressionStream', 'DecompressionStream',
]);
later('form', ['Blob', 'File', 'FormData']);
later('urlpattern', ['URLPattern']);

// Libraries look whether others exist, such as WebAssembly and MessageChannel, and do without: those stay undefined.
for (const name of ['HTMLRewriter', 'EventSource']) {
	hide(globalThis, name, { [name]: class { constructor() { throw missing(name); } } }[name]);
}

Object.assign(shared, {
	DOMException, Event, EventTarget, Headers, Payload, URL, applyWebIDL, demand, finish, hide, ignore, internal, isBytes, isObject, missing, options, pairIterable, part,
	rejected, resolved, text, timeOrigin, wantBytes, wantChunk, wantCopy, wantEnd, wantText,
});

// install takes the functions in Go and returns those that Go calls. It works once: no program can give others.
export function install(functions) {
	if (host !== undefined) throw new TypeError('The web API is installed already.');
	host = shared.host = functions;
	earlyClasses.forEach(opaque);
	return Object.freeze({
		__proto__: null,
		sample: (name) => new (name === 'Request' ? Request : Response)(internal, nothing),
		streamOf: (source) => part('streams').open(source),
		readStream: (stream) => new Payload(stream).leave(),
		responseOf,
		headersOf: headersFrom,
		headerText: (value) => (isHeaders(value) ? headerText(value) : undefined),
		// readRequest and readResponse take a body out: the object's is used from then on.
		readRequest: (input, init) => shared.takeRequest(init === undefined && shared.isRequest(input) ? input : new Request(input, init)),
		readResponse: (value) => (shared.isResponse(value) ? shared.takeResponse(value) : undefined),
		onAbort,
		newSocket: (link) => new WebSocket(internal, link),
		linkOf: shared.linkOf,
		dispatchSocket,
		newError: (message, name) => new DOMException(message, name),
		inspect: (value) => inspect(value),
	});
}
