// The crypto global. crypto.subtle is a lazy module; see subtle.js.

const integerArrays = new Set(['Int8Array', 'Uint8Array', 'Uint8ClampedArray', 'Int16Array', 'Uint16Array', 'Int32Array', 'Uint32Array',
	'BigInt64Array', 'BigUint64Array']);

class Crypto {
	constructor(key) { if (key !== internal) throw new TypeError('Illegal constructor'); }

	getRandomValues(array) {
		requireArguments(arguments.length, 1, 'crypto.getRandomValues');
		if (!ArrayBuffer.isView(array) || !integerArrays.has(array[Symbol.toStringTag])) {
			throw new DOMException('getRandomValues() only accepts integer typed arrays.', 'TypeMismatchError');
		}
		if (array.byteLength > 65536) {
			throw new DOMException(`getRandomValues() only accepts buffers of size <= 64K but provided ${array.byteLength} bytes.`, 'QuotaExceededError');
		}
		const random = new Uint8Array(host.random(array.byteLength));
		new Uint8Array(array.buffer, array.byteOffset, array.byteLength).set(random);
		return array;
	}

	randomUUID() { return host.uuid(); }
	get subtle() { return lazyModule('subtle').subtle; }
}
defineInterface(Crypto);
defineGlobals({ __proto__: null, crypto: new Crypto(internal) });
defineLazyGlobals('subtle', ['SubtleCrypto', 'CryptoKey']);
