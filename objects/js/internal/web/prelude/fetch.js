// Requests to the outside. Redirects, limits and the guard of the network are in Go.

function fetch(input, init) {
	try {
		demand(arguments.length, 1, 'fetch');
		const request = new Request(input, init);
		const signal = shared.signalOf(request);
		if (signal?.aborted) return rejected(signal.reason);
		const [answer, cancel] = host.fetch(request.method, request.url, headerText(request.headers), shared.payload(request)?.leave(), request.redirect);
		return signal === undefined ? answer.then(responseOf) : abortable(answer, cancel, signal);
	} catch (error) {
		return rejected(error);
	}
}

function abortable(answer, cancel, signal) {
	return new Promise((resolve, reject) => {
		const forget = onAbort(signal, () => {
			cancel();
			reject(signal.reason);
		});
		answer.then((fields) => {
			const response = responseOf(fields);
			const payload = shared.payload(response);
			if (payload) payload.signal = signal; // an abort later on ends the body
			else forget();
			resolve(response);
		}, (error) => {
			forget();
			reject(error);
		});
	});
}

// responseOf makes a Response of what Go knows.
function responseOf([status, statusText, url, headers, payload, redirected, webSocket, encoded]) {
	const more = { __proto__: null, statusText, url, redirected, webSocket, encodeBody: encoded ? 'manual' : undefined };
	return new Response(internal, { __proto__: null, payload, status, headers: headersFrom(headers, true), more });
}

offer({ __proto__: null, fetch });
