// The global fetch, and the redirects of every kind of fetch. Limits and address filtering are implemented in Go.

function fetch(input, init) {
	try {
		requireArguments(arguments.length, 1, 'fetch');
		const first = new Request(input, init);
		return fetchThrough((request, hop) => {
			// Unlike workerd, do not hand credentials to a host that the script has not named.
			if (hop > 0 && new URL(request.url).hostname !== new URL(first.url).hostname) {
				for (const name of ['cookie', 'proxy-authorization']) request.headers.delete(name);
			}
			const signal = shared.signalOf(request);
			if (signal?.aborted) return rejected(signal.reason);
			const [pendingResponse, cancel] = host.fetch(request.method, request.url, headerText(request.headers), shared.payload(request)?.toHost());
			return signal === undefined ? pendingResponse.then(responseOf) : abortable(pendingResponse, cancel, signal);
		}, first);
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
function responseOf([status, statusText, url, headers, payload, webSocket, encoded]) {
	const extras = { __proto__: null, statusText, webSocket, encodeBody: encoded ? 'manual' : undefined };
	return new Response(internal, { __proto__: null, payload, status, url, headers: headersFrom(headers, true), extras });
}

const maxRedirects = 20;
const redirectStatuses = [301, 302, 303, 307, 308];

// fetchThrough is fetch with redirects. send(request, hop) makes one request, where hop counts the redirects
// so far. Whatever its Location is, a redirect from a binding therefore leads to the same binding.
function fetchThrough(send, input, init, hop = 0) {
	try {
		const request = init === undefined && shared.isRequest(input) ? input : new Request(input, init);
		if (request.redirect === 'manual') return resolved(send(request, hop));
		const payload = shared.payload(request);
		const body = payload && !payload.disturbed ? payload.copy() : undefined;
		return resolved(send(request, hop)).then((response) => {
			const location = redirectStatuses.includes(response.status) ? response.headers.get('location') : null;
			if (location === null) return response;
			response.body?.cancel().catch(noop);
			if (request.redirect === 'error') throw new TypeError(`fetch failed: the server redirects to ${location}, and redirect is "error".`);
			if (hop === maxRedirects) throw new TypeError('Too many redirects.');
			return fetchThrough(send, redirected(request, body, response.status, location), undefined, hop + 1).then((last) => {
				shared.markRedirected(last);
				return last;
			});
		});
	} catch (error) {
		return rejected(error);
	}
}

// redirected returns the request that follows a redirect. body is a copy of the first request's, if it has one.
function redirected(request, body, status, location) {
	const url = new URL(location, request.url), headers = new Headers(request.headers);
	let { method } = request;
	if (status === 303 ? method !== 'HEAD' : status < 303 && method === 'POST') {
		method = 'GET';
		body = undefined;
		headers.delete('content-length'); // workerd keeps the other headers that describe the body
	} else if (body === undefined && shared.payload(request) !== undefined) {
		throw new TypeError('A request whose body is a stream cannot follow a redirect that sends the body again.');
	}
	if (url.origin !== new URL(request.url).origin) headers.delete('authorization');
	const next = new Request(internal, { __proto__: null, method, url: url.href, headers, payload: body });
	return new Request(next, { __proto__: null, redirect: 'follow', signal: shared.signalOf(request) });
}

defineGlobals({ __proto__: null, fetch });
