// The global fetch. Redirects, limits and address filtering are implemented in Go.

function fetch(input, init) {
	try {
		requireArguments(arguments.length, 1, 'fetch');
		const request = new Request(input, init);
		const signal = shared.signalOf(request);
		if (signal?.aborted) return rejected(signal.reason);
		const [pendingResponse, cancel] = host.fetch(request.method, request.url, headerText(request.headers), shared.payload(request)?.toHost(), request.redirect);
		return signal === undefined ? pendingResponse.then(responseOf) : abortable(pendingResponse, cancel, signal);
	} catch (error) {
		return rejected(error);
	}
}

function abortable(pendingResponse, cancel, signal) {
	return new Promise((resolve, reject) => {
		const unregister = onAbort(signal, () => {
			cancel();
			reject(signal.reason);
		});
		pendingResponse.then((fields) => {
			const response = responseOf(fields);
			const payload = shared.payload(response);
			if (payload) payload.signal = signal; // a later abort fails the body
			else unregister();
			resolve(response);
		}, (error) => {
			unregister();
			reject(error);
		});
	});
}

// responseOf creates a Response from the fields that Go provides.
function responseOf([status, statusText, url, headers, payload, redirected, webSocket, encoded]) {
	const extras = { __proto__: null, statusText, url, redirected, webSocket, encodeBody: encoded ? 'manual' : undefined };
	return new Response(internal, { __proto__: null, payload, status, headers: headersFrom(headers, true), extras });
}

defineGlobals({ __proto__: null, fetch });
