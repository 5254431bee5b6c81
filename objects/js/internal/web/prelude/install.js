// The entry point of the core module, and the globals that are lazy or unsupported.

defineLazyGlobals('streams', [
	'ReadableStream', 'ReadableStreamDefaultReader', 'ReadableStreamBYOBReader', 'ReadableStreamDefaultController', 'ReadableByteStreamController',
	'ReadableStreamBYOBRequest', 'WritableStream', 'WritableStreamDefaultWriter', 'WritableStreamDefaultController', 'TransformStream',
	'TransformStreamDefaultController', 'ByteLengthQueuingStrategy', 'CountQueuingStrategy', 'IdentityTransformStream', 'FixedLengthStream',
	'TextEncoderStream', 'TextDecoderStream', 'CompressionStream', 'DecompressionStream',
]);
defineLazyGlobals('form', ['Blob', 'File', 'FormData']);
defineLazyGlobals('timing', ['PerformanceEntry', 'PerformanceMark', 'PerformanceMeasure']);
defineLazyGlobals('urlpattern', ['URLPattern']);

// Other missing globals, such as MessageChannel, stay undefined so that feature detection works.
defineUnavailable(globalThis, '', 'HTMLRewriter', 'EventSource');
defineUnavailable(Cache.prototype, 'cache', 'add', 'addAll', 'keys', 'matchAll');
defineUnavailable(CacheStorage.prototype, 'caches', 'delete', 'has', 'keys', 'match');
defineUnavailable(Crypto.prototype, 'crypto', 'DigestStream');
defineUnavailable(Navigator.prototype, 'navigator', 'sendBeacon');
defineUnavailable(Performance.prototype, 'performance', 'eventLoopUtilization', 'markResourceTiming', 'timerify');

// Cloudflare has this namespace, but refuses to compile bytes. Programs depend on both: Astro calls
// compile while it loads, and never uses the result.
{
	class CompileError extends Error {
		name = 'CompileError';
	}
	function refuse() {
		throw new CompileError(unsupportedError('WebAssembly').message);
	}
	const reject = async () => refuse();
	defineHidden(globalThis, 'WebAssembly', {
		CompileError, compile: reject, instantiate: reject, validate: () => false, Module: refuse, Instance: refuse, Memory: refuse,
	});
}

Object.assign(shared, {
	DOMException, URL, applyWebIDL, defineHidden, defineInterface, defineUnavailable, internal, isBytes, isObject, lazyModule, opCancel, opChunk,
	pairIterable, requireArguments, toDictionary, toUSVString, unsupportedError,
});

// install receives the host functions and returns the functions that Go calls. A second call
// throws, so user code cannot replace the host.
export function install(functions) {
	if (host !== undefined) throw new TypeError('The web API is already installed.');
	host = shared.host = functions;
	earlyClasses.forEach(markUncloneable);
	return Object.freeze({
		__proto__: null,
		sample: (name) => new (name === 'Request' ? Request : Response)(internal, emptyDictionary),
		streamOf: (source) => lazyModule('streams').fromBody(source),
		readStream: (stream) => new Payload(stream).toHost(),
		responseOf,
		headersOf: headersFrom,
		headerText: (value) => (isHeaders(value) ? headerText(value) : undefined),
		// readRequest and readResponse consume the body.
		readRequest: (input, init) => shared.takeRequest(init === undefined && shared.isRequest(input) ? input : new Request(input, init)),
		readResponse: (value) => (shared.isResponse(value) ? shared.takeResponse(value) : undefined),
		onAbort,
		newSocket: (handle) => new WebSocket(internal, handle),
		linkOf: shared.linkOf,
		dispatchSocket,
		newError: (message, name) => new DOMException(message, name),
		inspect,
		cryptoKeyHandle: (key) => lazyModule('subtle').handles.get(key),
		format,
		fetchThrough,
		defineUnavailable,
	});
}
