// TextEncoder, TextDecoder, atob and btoa. The conversions are implemented in Go.

class TextEncoder {
	get encoding() { return 'utf-8'; }
	encode(input) { return new Uint8Array(host.encode(input === undefined ? '' : toUSVString(input))); }
	encodeInto(source, destination) {
		requireArguments(arguments.length, 2, 'TextEncoder.encodeInto');
		if (!(destination instanceof Uint8Array)) throw new TypeError('TextEncoder.encodeInto: the destination must be a Uint8Array.');
		const s = toUSVString(source);
		const bytes = new Uint8Array(host.encode(s.slice(0, destination.length)));
		let written = Math.min(bytes.length, destination.length);
		while (written < bytes.length && written > 0 && (bytes[written] & 0xC0) === 0x80) written--;
		destination.set(bytes.subarray(0, written));
		return { read: host.decode(bytes.subarray(0, written), 'utf-8', true, false).length, written };
	}
}
defineInterface(TextEncoder);

class TextDecoder {
	#encoding;
	#fatal;
	#ignoreBOM;
	#stream; // a stateful decoder, while {stream: true} is in use

	constructor(label = 'utf-8', init) {
		init = toDictionary(init, 'TextDecoder\'s options');
		this.#encoding = label === 'utf-8' ? label : host.encodingOf(`${label}`);
		if (this.#encoding === undefined) throw new RangeError(`"${label}" is not a valid encoding.`);
		this.#fatal = !!init.fatal;
		this.#ignoreBOM = !!init.ignoreBOM;
	}

	get encoding() { return this.#encoding; }
	get fatal() { return this.#fatal; }
	get ignoreBOM() { return this.#ignoreBOM; }

	decode(input, init) {
		if (input !== undefined && !isBytes(input)) throw new TypeError('TextDecoder.decode: the input must be an ArrayBuffer or a view of one.');
		const stream = !!toDictionary(init, 'decode\'s options').stream;
		if (!stream && !this.#stream) {
			return input === undefined ? '' : host.decode(input, this.#encoding, this.#ignoreBOM, this.#fatal);
		}
		this.#stream ??= host.decoder(this.#encoding, this.#ignoreBOM, this.#fatal);
		const decode = this.#stream;
		if (!stream) this.#stream = undefined;
		try {
			return decode(input, stream);
		} catch (error) {
			this.#stream = undefined;
			throw error;
		}
	}
}
defineInterface(TextDecoder);

defineGlobals({
	__proto__: null,
	atob(data) {
		requireArguments(arguments.length, 1, 'atob');
		const result = host.atob(`${data}`);
		if (result === undefined) {
			throw new DOMException('atob() called with invalid base64-encoded data. (Only whitespace, \'+\', \'/\', alphanumeric ASCII, and up to two ' +
				'terminal \'=\' signs when the input data length is divisible by 4 are allowed.)', 'InvalidCharacterError');
		}
		return result;
	},
	btoa(data) {
		requireArguments(arguments.length, 1, 'btoa');
		const result = host.btoa(`${data}`);
		if (result === undefined) {
			throw new DOMException('btoa() can only operate on characters in the Latin1 (ISO/IEC 8859-1) range.', 'InvalidCharacterError');
		}
		return result;
	},
});
