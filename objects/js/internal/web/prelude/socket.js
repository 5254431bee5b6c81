// WebSocket and WebSocketPair. Each socket delegates to a Go handle.

const readyStates = {
	__proto__: null, READY_STATE_CONNECTING: 0, READY_STATE_OPEN: 1, READY_STATE_CLOSING: 2, READY_STATE_CLOSED: 3, CONNECTING: 0, OPEN: 1, CLOSING: 2, CLOSED: 3,
};

// Operations of a Go socket handle; keep in sync with socket.go.
const socketState = 0;
const socketAccept = 1;
const socketSend = 2;
const socketClose = 3;
const socketAttach = 4;
const socketAttachment = 5;
const socketProtocol = 6;

// unconnectedHandle stands in for the Go handle while new WebSocket(url) has no connection.
const unconnectedHandle = (state) => (operation) => {
	if (operation === socketState) return state;
	if (operation === socketProtocol) return '';
	if (operation === socketAttachment) return null;
	if (operation === socketSend || operation === socketAttach) throw new TypeError('The WebSocket is not open: wait for its open event.');
};

// socketURL validates and normalizes the URL of new WebSocket(url).
function socketURL(text) {
	const invalid = (problem) => new DOMException(`WebSocket Constructor: ${problem}`, 'SyntaxError');
	const href = host.parseURL(text)?.[0].replace(/^http/, 'ws');
	if (href === undefined) throw invalid('The url is invalid.');
	if (!/^wss?:/.test(href)) throw invalid('The url scheme must be ws or wss.');
	if (href.includes('#')) throw invalid('The url fragment must be empty.');
	return href;
}

// upgradeHeaders returns the headers of a handshake, in the format of headerText.
function upgradeHeaders(protocols = []) {
	const names = (isObject(protocols) ? [...protocols] : [protocols]).map(String);
	if (names.some((name, i) => !/^[!#$%&'*+.^_`|~\w-]+$/.test(name) || names.indexOf(name) !== i)) {
		throw new DOMException('The protocols of a WebSocket must be distinct HTTP tokens.', 'SyntaxError');
	}
	return `upgrade\nwebsocket${names.length > 0 ? `\nsec-websocket-protocol\n${names.join(', ')}` : ''}`;
}

class WebSocket extends EventTarget {
	#handle;
	#url = null;
	#cancel; // set while new WebSocket(url) is connecting
	#binaryType = host.flag('websocket_standard_binary_type') ? 'blob' : 'arraybuffer';

	constructor(url, protocols) {
		super();
		if (url === internal) {
			this.#handle = protocols;
			return;
		}
		requireArguments(arguments.length, 1, 'WebSocket');
		this.#url = socketURL(toUSVString(url));
		const [handshake, cancel] = host.fetch('GET', `http${this.#url.slice(2)}`, upgradeHeaders(protocols));
		this.#cancel = cancel;
		this.#handle = unconnectedHandle(readyStates.CONNECTING);
		handshake.then((fields) => this.#connected(fields[0], fields[5]), (error) => this.#failed(error.message));
	}

	#connected(status, socket) {
		const abandoned = this.readyState !== readyStates.CONNECTING;
		if (socket === undefined) {
			this.#cancel();
			return this.#failed(`expected server to reply with HTTP status code 101 (switching protocols), but received ${status} instead.`);
		}
		this.#cancel = undefined;
		this.#handle = socket.#handle;
		this.#handle(socketAccept);
		if (abandoned) this.#handle(socketClose, 0, '');
		else this.dispatchEvent(shared.trust(new Event('open')));
	}

	#failed(cause) {
		const message = `Failed to establish the WebSocket connection: ${cause}`;
		this.#cancel = undefined;
		this.#handle = unconnectedHandle(readyStates.CLOSED);
		dispatchSocket(this, 'error', message);
		dispatchSocket(this, 'close', 1006, message, false);
	}

	static { shared.linkOf = (value) => (isObject(value) && #handle in value ? value.#handle : undefined); }

	get readyState() { return this.#handle(socketState); }
	get url() { return this.#url; }
	get protocol() { return this.#handle(socketProtocol); }
	get bufferedAmount() { return 0; } // send hands each message to the host at once
	get extensions() { return ''; }
	get binaryType() { return this.#binaryType; }
	set binaryType(value) {
		if (value !== 'blob' && value !== 'arraybuffer') throw new DOMException(`Invalid binaryType: ${value}`, 'SyntaxError');
		this.#binaryType = value;
	}

	accept() {
		if (this.#url !== null) throw new TypeError("Websockets obtained from the 'new WebSocket()' constructor cannot call accept");
		this.#handle(socketAccept);
	}

	send(data) {
		requireArguments(arguments.length, 1, 'WebSocket.send');
		this.#handle(socketSend, isBytes(data) ? data : toUSVString(data));
	}

	close(code, reason) {
		if (reason !== undefined && code === undefined) throw new TypeError('If you specify a WebSocket close reason, you must also specify a code.');
		if (code !== undefined) {
			code = Number(code);
			if (!(code >= 1000 && code < 5000) || [1004, 1005, 1006, 1015].includes(code)) {
				throw new DOMException(`Invalid WebSocket close code: ${code}.`, 'InvalidAccessError');
			}
		}
		reason = reason === undefined ? '' : toUSVString(reason);
		if (reason.length > 41 && host.encode(reason).byteLength > 123) {
			throw new DOMException('WebSocket close reason must not be longer than 123 bytes when UTF-8 encoded.', 'SyntaxError');
		}
		if (this.#cancel === undefined) return this.#handle(socketClose, code ?? 0, reason);
		this.#handle = unconnectedHandle(readyStates.CLOSING);
		this.#cancel();
	}

	serializeAttachment(value) {
		requireArguments(arguments.length, 1, 'serializeAttachment');
		this.#handle(socketAttach, value);
	}

	deserializeAttachment() { return this.#handle(socketAttachment); }
}
defineInterface(WebSocket, readyStates);
for (const type of ['open', 'message', 'close', 'error']) defineEventHandler(WebSocket, type);

class WebSocketPair {
	constructor() {
		const [client, server] = host.socketPair();
		this[0] = new WebSocket(internal, client);
		this[1] = new WebSocket(internal, server);
	}
	*[Symbol.iterator]() {
		yield this[0];
		yield this[1];
	}
}
defineInterface(WebSocketPair);

class WebSocketRequestResponsePair {
	#request;
	#response;
	constructor(request, response) {
		requireArguments(arguments.length, 2, 'WebSocketRequestResponsePair');
		this.#request = toUSVString(request);
		this.#response = toUSVString(response);
	}
	get request() { return this.#request; }
	get response() { return this.#response; }
}
defineInterface(WebSocketRequestResponsePair);

// dispatchSocket fires a message, close or error event at an accepted socket. It returns true for a
// message to a socket that has never had a listener for messages.
function dispatchSocket(socket, kind, a, b, c) {
	let event;
	switch (kind) {
		case 'message':
			event = new MessageEvent('message', { __proto__: null, data: typeof a === 'string' ? a : socket.binaryType === 'blob' ? new (lazyModule('form').Blob)([a]) : a });
			break;
		case 'close':
			event = new CloseEvent('close', { __proto__: null, code: a, reason: b, wasClean: c });
			break;
		default:
			event = new ErrorEvent('error', { __proto__: null, message: `${a}`, error: new Error(`${a}`) });
	}
	socket.dispatchEvent(shared.trust(event));
	return kind === 'message' && !shared.hadListeners(socket, kind);
}
