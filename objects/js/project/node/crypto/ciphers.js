// The ciphers of node:crypto: AES in the modes CBC, CTR and GCM.
const { Buffer } = require("node:buffer");
const { bytesOf, codedError, concat, host, unsupported } = require("holdfast:own/crypto/support");
const { secretOf } = require("holdfast:own/crypto/keys");

const blockSize = 16;
const tagLengths = [4, 8, 12, 13, 14, 15, 16];
const names = [128, 192, 256].flatMap((bits) => ["cbc", "ctr", "gcm"].map((mode) => `aes-${bits}-${mode}`));
const invalidState = (method) => codedError(Error, "ERR_CRYPTO_INVALID_STATE", `Invalid state for operation ${method}`);
const invalidTag = (length) => codedError(TypeError, "ERR_CRYPTO_INVALID_AUTH_TAG", `Invalid authentication tag length: ${length}`);

// completeLength returns the length of the longest prefix of bytes that can be converted to text
// without the bytes that follow.
function completeLength(bytes, encoding) {
	const { length } = bytes;
	if (/^base64/i.test(encoding)) return length - (length % 3);
	if (/^(utf-?16le|ucs-?2)$/i.test(encoding)) return length - (length % 2);
	if (!/^utf-?8$/i.test(encoding)) return length;
	for (let start = length - 1; start >= 0 && start >= length - 3; start--) {
		const needed = Math.clz32(~bytes[start] << 24); // the number of leading ones
		if (needed !== 1) return needed > length - start ? start : length;
	}
	return length;
}

class Cipher {
	#decrypt;
	#mode;
	#key;
	#iv;
	#transform; // undefined after final
	#padding = true;
	#unprocessed = new Uint8Array(); // CBC: input that is not yet transformed
	#unencoded = new Uint8Array(); // output that is not yet converted to text
	// GCM: Go computes the tag from the whole message.
	#plaintext = [];
	#additionalData = [];
	#tagLength;
	#tag;

	constructor(decrypt, algorithm, key, iv, options) {
		const name = `${algorithm}`.toLowerCase().replace(/^aes(\d+)$/, "aes-$1-cbc");
		if (!names.includes(name)) throw unsupported(`the cipher ${algorithm}`);
		const [, bits, mode] = name.split("-");
		this.#decrypt = decrypt;
		this.#mode = mode;
		this.#key = new Uint8Array(secretOf(key, options?.encoding));
		this.#iv = new Uint8Array(bytesOf(iv, "iv"));
		this.#tagLength = options?.authTagLength;
		if (this.#key.length !== bits / 8) throw codedError(RangeError, "ERR_CRYPTO_INVALID_KEYLEN", "Invalid key length");
		if (mode === "gcm" ? this.#iv.length === 0 : this.#iv.length !== blockSize) {
			throw codedError(TypeError, "ERR_CRYPTO_INVALID_IV", "Invalid initialization vector");
		}
		if (mode === "gcm" && !tagLengths.includes(this.#tagLength ?? 16)) throw invalidTag(this.#tagLength);
		this.#transform = host.cipher(mode, this.#key, this.#iv, decrypt);
	}

	setAutoPadding(padding = true) {
		this.#padding = !!padding;
		return this;
	}

	setAAD(data, options) {
		if (this.#mode !== "gcm" || !this.#transform || this.#plaintext.length > 0) throw invalidState("setAAD");
		this.#additionalData.push(new Uint8Array(bytesOf(data, "buffer", options?.encoding)));
		return this;
	}

	setAuthTag(tag, encoding) {
		if (this.#mode !== "gcm" || !this.#decrypt || !this.#transform || this.#tag) throw invalidState("setAuthTag");
		const bytes = new Uint8Array(bytesOf(tag, "buffer", encoding));
		if (!tagLengths.includes(bytes.length) || bytes.length !== (this.#tagLength ?? bytes.length)) throw invalidTag(bytes.length);
		this.#tag = bytes;
		return this;
	}

	getAuthTag() {
		if (this.#decrypt || !this.#tag) throw invalidState("getAuthTag");
		return Buffer.from(this.#tag);
	}

	update(data, inputEncoding, outputEncoding) {
		if (!this.#transform) throw invalidState("update");
		let input = bytesOf(data, "data", inputEncoding);
		if (this.#mode === "cbc") {
			input = concat([this.#unprocessed, input]);
			// The last block of a ciphertext holds the padding, so final must decrypt it.
			const kept = input.length % blockSize || (this.#decrypt && this.#padding ? Math.min(blockSize, input.length) : 0);
			this.#unprocessed = input.slice(input.length - kept);
			input = input.subarray(0, input.length - kept);
		}
		const output = new Uint8Array(this.#transform(input));
		if (this.#mode === "gcm") this.#plaintext.push(new Uint8Array(this.#decrypt ? output : input));
		return this.#encode(output, outputEncoding, false);
	}

	final(encoding) {
		const transform = this.#transform;
		if (!transform) throw invalidState("final");
		this.#transform = undefined;
		if (this.#mode === "gcm") this.#authenticate();
		return this.#encode(this.#mode === "cbc" ? this.#lastBlock(transform) : new Uint8Array(), encoding, true);
	}

	#authenticate() {
		const tag = new Uint8Array(host.gcmTag(this.#key, this.#iv, concat(this.#additionalData), concat(this.#plaintext.splice(0))));
		if (!this.#decrypt) this.#tag = tag.slice(0, this.#tagLength);
		else if (!this.#tag || !crypto.subtle.timingSafeEqual(this.#tag, tag.subarray(0, this.#tag.length))) {
			throw new Error("Unsupported state or unable to authenticate data");
		}
	}

	#lastBlock(transform) {
		const rest = this.#unprocessed;
		if (this.#padding && !this.#decrypt) {
			const count = blockSize - rest.length;
			return new Uint8Array(transform(concat([rest, new Uint8Array(count).fill(count)])));
		}
		if (this.#padding ? rest.length !== blockSize : rest.length % blockSize !== 0) {
			throw codedError(Error, "ERR_OSSL_WRONG_FINAL_BLOCK_LENGTH", "wrong final block length");
		}
		const block = new Uint8Array(transform(rest));
		if (!this.#padding) return block;
		const count = block.at(-1);
		if (count < 1 || count > blockSize || block.subarray(-count).some((byte) => byte !== count)) {
			throw codedError(Error, "ERR_OSSL_BAD_DECRYPT", "bad decrypt");
		}
		return block.slice(0, -count);
	}

	#encode(bytes, encoding, last) {
		if (!encoding || encoding === "buffer") return Buffer.from(bytes.buffer);
		const all = concat([this.#unencoded, bytes]);
		const length = last ? all.length : completeLength(all, encoding);
		this.#unencoded = all.slice(length);
		return Buffer.from(all.buffer, 0, length).toString(encoding);
	}
}

module.exports = {
	createCipheriv: (algorithm, key, iv, options) => new Cipher(false, algorithm, key, iv, options),
	createDecipheriv: (algorithm, key, iv, options) => new Cipher(true, algorithm, key, iv, options),
	getCiphers: () => [...names],
};
