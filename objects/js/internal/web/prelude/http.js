// Request and Response. For common cases, Go sets and reads their private fields by name without
// running a constructor (fastpath.go), so every field must treat undefined as its default.

// openHeaders returns a Headers object for a #headers field, which can also hold the serialized
// headers or a Go handle that returns them.
function openHeaders(held) {
	if (typeof held === 'object') return held;
	return typeof held === 'string' ? headersFrom(held, false) : headersFrom(held(), true);
}

const knownMethods = { __proto__: null, delete: 'DELETE', get: 'GET', head: 'HEAD', options: 'OPTIONS', post: 'POST', put: 'PUT', patch: 'PATCH' };
const methodName = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+$/;

function methodOf(value) {
	const method = `${value}`;
	if (!methodName.test(method) || /^(connect|trace|track)$/i.test(method)) throw new TypeError(`Invalid HTTP method string: ${method}`);
	return knownMethods[method.toLowerCase()] ?? method;
}

function redirectOf(value) {
	if (value !== 'follow' && value !== 'manual' && value !== 'error') {
		throw new TypeError('Invalid redirect value, must be one of "follow", "manual" or "error".');
	}
	return value;
}

class Request extends Body {
	#method;
	#url;
	#headers;
	#redirect; // undefined for an incoming request
	#signal;
	#origin; // Go handle of an incoming request: origin() returns the headers, origin(f) calls f on disconnect
	#cf;
	#cache;

	constructor(input, init) {
		if (input === internal) {
			super(internal, init.payload);
			this.#method = init.method;
			this.#url = init.url;
			this.#headers = init.headers;
			this.#cf = init.cf;
			return;
		}
		init = toDictionary(init, 'Request\'s options');
		const old = isObject(input) && #url in input ? input : undefined;
		const url = old ? old.#url : urlOf(input);
		const method = init.method === undefined ? old?.#method ?? 'GET' : methodOf(init.method);
		const redirect = init.redirect === undefined ? old?.redirect ?? 'follow' : redirectOf(`${init.redirect}`);
		const headers = new Headers(init.headers ?? old?.headers);
		let { signal } = init;
		if (signal === undefined) signal = old?.#signal;
		if (signal !== undefined && signal !== null && !isSignal(signal)) throw new TypeError('Request: signal must be an AbortSignal.');
		// If init is a Request, share its payload instead of converting it to a stream.
		let payload = #url in init ? shared.payload(init) : undefined;
		const body = payload === undefined || payload.disturbed || payload.locked ? init.body ?? undefined : undefined;
		if (body !== undefined) {
			const made = payloadOf(body);
			payload = made.payload;
			setType(headers, made.type);
		} else if (payload === undefined && old && shared.payload(old) && init.body !== null) {
			const taken = shared.payload(old);
			if (taken.disturbed) throw new TypeError('Cannot reconstruct a Request with a used body.');
			payload = new Payload(taken.consume());
		}
		if (payload !== undefined && (method === 'GET' || method === 'HEAD')) {
			throw new TypeError('Request with a GET or HEAD method cannot have a body.');
		}
		super(internal, payload);
		this.#method = method;
		this.#url = url;
		this.#headers = headers;
		this.#redirect = redirect;
		this.#signal = signal ?? undefined;
		this.#cf = init.cf === undefined ? old?.cf : init.cf;
		this.#cache = init.cache ?? old?.#cache;
	}

	static {
		shared.isRequest = (value) => isObject(value) && #url in value;
		shared.signalOf = (request) => request.#signal; // undefined if the request cannot be aborted
		// takeRequest consumes the body and returns the fields for API.ReadRequest.
		shared.takeRequest = (request) => {
			request.#signal?.throwIfAborted();
			const payload = shared.payload(request);
			if (payload?.disturbed) throw new TypeError('Cannot reconstruct a Request with a used body.');
			return [request.#method, request.#url, headerText(openHeaders(request.#headers)), payload?.toHost(), request.#signal];
		};
	}

	get method() { return this.#method; }
	get url() { return this.#url; }
	get headers() { return this.#headers = openHeaders(this.#headers); }
	get redirect() { return this.#redirect ?? 'manual'; }
	get signal() {
		if (this.#signal === undefined) {
			const { signal } = new AbortController();
			this.#signal = signal;
			this.#origin?.(() => shared.abort(signal, new DOMException('The client disconnected', 'AbortError')));
		}
		return this.#signal;
	}
	get cf() { return this.#origin === undefined ? this.#cf : this.#cf ??= host.flag('placeholder_cf') ? placeholderCf() : {}; }
	get fetcher() { return null; }
	get integrity() { return ''; }
	get keepalive() { return false; }
	get cache() { return this.#cache; }

	clone() {
		const payload = shared.payload(this)?.clone();
		const copy = new Request(internal, {
			__proto__: null, payload, method: this.#method, url: this.#url, headers: headerText(openHeaders(this.#headers)), cf: this.cf,
		});
		copy.#redirect = this.#redirect;
		copy.#cache = this.#cache;
		copy.#signal = this.#signal;
		return copy;
	}
}
defineInterface(Request);

// placeholderCf returns request.cf for local development. The location is the one that Miniflare reports.
const placeholderCf = () => ({
	continent: 'NA', country: 'US', region: 'Texas', regionCode: 'TX', city: 'Austin', postalCode: '78701', metroCode: '635',
	latitude: '30.27130', longitude: '-97.74260', timezone: 'America/Chicago', colo: 'DFW', asn: 395747, asOrganization: '',
	httpProtocol: 'HTTP/1.1', tlsVersion: 'TLSv1.3', tlsCipher: 'AEAD-AES128-GCM-SHA256', clientAcceptEncoding: '', clientTcpRtt: 0,
	requestPriority: '', edgeRequestKeepAliveStatus: 0, clientTrustScore: 99,
	tlsClientAuth: { certPresented: '0', certVerified: 'NONE' }, botManagement: { score: 99, verifiedBot: false },
});

function urlOf(input) {
	const given = toUSVString(input);
	const parts = host.parseURL(given);
	if (parts === undefined) throw new TypeError(`Invalid URL: ${given}`);
	return parts[0];
}

const emptyStatus = (status) => status === 101 || status === 204 || status === 205 || status === 304;
const textType = 'text/plain;charset=UTF-8';
const plainText = `content-type\n${textType}`;
const plainJSON = 'content-type\napplication/json';
const reasonPhrase = /^[\t\x20-\x7E\x80-\xFF]*$/;

// typedHeaders converts a HeadersInit to the value of a #headers field, with a default content type.
function typedHeaders(init, type) {
	const plain = host.plainHeaders(init, type);
	if (plain !== undefined) return plain;
	const headers = new Headers(init);
	setType(headers, type);
	return headers;
}

// extrasOf validates the status and returns the rarely used options, or undefined if none is set.
function extrasOf(status, init, inheritedEncoding) {
	const { statusText = '', webSocket = null, encodeBody = inheritedEncoding ?? 'automatic', cf } = init;
	if (webSocket !== null) {
		if (status !== 101) throw new RangeError('Responses with a WebSocket must have status code 101.');
		if (!(webSocket instanceof WebSocket)) throw new TypeError('Response: webSocket must be a WebSocket.');
	} else if (!(status >= 200 && status <= 599)) {
		throw new RangeError('Responses may only be constructed with status codes in the range 200 to 599, inclusive.');
	} else if (statusText === '' && encodeBody === 'automatic' && cf === undefined) {
		return undefined;
	}
	if (!reasonPhrase.test(`${statusText}`)) throw new TypeError('Invalid statusText');
	if (encodeBody !== 'automatic' && encodeBody !== 'manual') throw new TypeError(`encodeBody: unexpected value: ${encodeBody}`);
	return { __proto__: null, statusText: `${statusText}`, webSocket, encodeBody, cf };
}

class Response extends Body {
	#status;
	#headers;
	#url; // set for the result of a fetch
	#extras; // rare, immutable fields: statusText, redirected, type, webSocket, cf, encodeBody

	constructor(body, init) {
		if (init === undefined && typeof body === 'string' && new.target === Response) return host.plainResponse(body.toWellFormed(), plainText);
		const fields = body === internal ? init : Response.#read(body, init, textType);
		super(internal, fields.payload);
		this.#status = fields.status;
		this.#headers = fields.headers;
		this.#url = fields.url;
		this.#extras = fields.extras;
	}

	// #read validates the constructor's arguments. type is the default content type of a string body.
	static #read(body, init, type) {
		init = toDictionary(init, 'Response\'s options');
		const { status: given = 200 } = init;
		const status = Number(given);
		const extras = extrasOf(status, init, #extras in init ? init.#extras?.encodeBody : undefined);
		let payload;
		if (body === undefined || body === null || body === '' && emptyStatus(status)) type = '';
		else if (emptyStatus(status)) throw new TypeError('Response with null body status (101, 204, 205, or 304) cannot have a body.');
		else if (typeof body === 'string') payload = body.toWellFormed();
		else ({ payload, type = '' } = payloadOf(body));
		return { payload, status: status | 0, headers: typedHeaders(init.headers, type), extras };
	}

	static {
		shared.isResponse = (value) => isObject(value) && #status in value;
		shared.markRedirected = (response) => { response.#extras = { __proto__: null, ...response.#extras, redirected: true }; };
		// takeResponse consumes the body and returns the fields for API.ReadResponse.
		shared.takeResponse = (response) => {
			const { type, statusText = '', webSocket, encodeBody } = response.#extras ?? emptyDictionary;
			if (type === 'error') throw new TypeError('Return value from serve handler must not be an error response (like Response.error())');
			const body = shared.payload(response)?.toHost();
			return [response.#status, statusText, headerText(openHeaders(response.#headers)), body, webSocket ?? undefined, encodeBody !== 'manual'];
		};
	}

	static json(data, init) {
		const s = data === undefined ? 'undefined' : JSON.stringify(data); // as in workerd
		if (s === undefined) throw new TypeError('Response.json: the value cannot be converted to JSON.');
		return init === undefined ? host.plainResponse(s, plainJSON) : new Response(internal, Response.#read(s, init, 'application/json'));
	}

	static redirect(url, status = 302) {
		const parts = host.parseURL(toUSVString(url));
		if (parts === undefined) throw new TypeError(`Unable to parse URL: ${url}`);
		if (![301, 302, 303, 307, 308].includes(Number(status))) {
			throw new RangeError(`${status} is not a redirect status code. It must be one of: 301, 302, 303, 307, or 308.`);
		}
		return new Response(internal, { __proto__: null, status: Number(status), headers: headersFrom(`location\n${parts[0]}`, true) });
	}

	static error() {
		return new Response(internal, { __proto__: null, status: 0, headers: headersFrom('', true), extras: { __proto__: null, type: 'error' } });
	}

	get status() { return this.#status; }
	get statusText() { return this.#extras?.statusText || (this.#url ? host.statusText(this.#status) : ''); }
	get ok() { return this.#status >= 200 && this.#status <= 299; }
	get headers() { return this.#headers = openHeaders(this.#headers); }
	get url() { return this.#url ?? ''; }
	get redirected() { return this.#extras?.redirected ?? false; }
	get type() { return this.#extras?.type ?? 'default'; }
	get webSocket() { return this.#extras?.webSocket ?? null; }
	get cf() { return this.#extras?.cf; }

	clone() {
		if (this.#extras?.webSocket) throw new TypeError('Cannot clone a response to a WebSocket handshake.');
		const payload = shared.payload(this)?.clone();
		return new Response(internal, { payload, status: this.#status, url: this.#url, headers: headerText(openHeaders(this.#headers)), extras: this.#extras });
	}
}
defineInterface(Response);
