package web

import "testing"

func TestSubtle(t *testing.T) {
	w := newTestHost(t)
	if _, err := w.run(`
		globalThis.hex = (b) => Array.from(new Uint8Array(b), (x) => x.toString(16).padStart(2, '0')).join('');
		globalThis.utf8 = (s) => new TextEncoder().encode(s);
		globalThis.key = await crypto.subtle.importKey('raw', utf8('Jefe'), { name: 'HMAC', hash: 'SHA-256' }, true, ['sign', 'verify']);
		globalThis.fails = async (f) => { try { await f(); return 'no error'; } catch (e) { return e.name; } };
	`); err != nil {
		t.Fatal(err)
	}
	w.want(`
		hex(await crypto.subtle.digest('sha-256', utf8('abc'))) ⇒ ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad
		(await crypto.subtle.digest({ name: 'SHA-1' }, new Uint8Array(100000))).byteLength ⇒ 20
		hex(await crypto.subtle.sign('HMAC', key, utf8('what do ya want for nothing?'))).slice(0, 16) ⇒ 5bdcc146bf60754e
		await crypto.subtle.verify('HMAC', key, await crypto.subtle.sign('HMAC', key, utf8('a')), utf8('a')) ⇒ true
		await crypto.subtle.verify('HMAC', key, await crypto.subtle.sign('HMAC', key, utf8('a')), utf8('b')) ⇒ false
		key.algorithm ⇒ { name: 'HMAC', hash: { name: 'SHA-256' }, length: 32 }
		(await crypto.subtle.exportKey('jwk', key)).k ⇒ SmVmZQ
		(await crypto.subtle.importKey('jwk', { kty: 'oct', k: 'SmVmZQ' }, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign'])).usages ⇒ [ 'sign' ]
		await fails(() => crypto.subtle.digest('SHA-3', utf8(''))) ⇒ NotSupportedError
		await fails(() => crypto.subtle.importKey('raw', utf8('x'), 'AES-GCM', true, ['encrypt'])) ⇒ DataError
		await fails(() => crypto.subtle.encrypt({ name: 'AES-GCM', iv: new Uint8Array(12) }, key, utf8(''))) ⇒ InvalidAccessError
		crypto.subtle.timingSafeEqual(utf8('ab'), utf8('ab')) ⇒ true
		(await crypto.subtle.deriveBits({ name: 'PBKDF2', hash: 'SHA-256', salt: utf8('s'), iterations: 2000 }, await crypto.subtle.importKey('raw', utf8('p'), 'PBKDF2', false, ['deriveBits']), 256)).byteLength ⇒ 32
	`)
	got, err := w.run(`
		const { publicKey, privateKey } = await crypto.subtle.generateKey({ name: 'ECDH', namedCurve: 'P-256' }, true, ['deriveKey']);
		const shared = await crypto.subtle.deriveKey({ name: 'ECDH', public: publicKey }, privateKey, { name: 'AES-GCM', length: 256 }, true, ['encrypt', 'decrypt', 'wrapKey', 'unwrapKey']);
		const aes = { name: 'AES-GCM', iv: crypto.getRandomValues(new Uint8Array(12)) };
		const opened = await crypto.subtle.decrypt(aes, shared, await crypto.subtle.encrypt(aes, shared, utf8('secret')));
		const wrapped = await crypto.subtle.wrapKey('jwk', key, shared, aes);
		const back = await crypto.subtle.unwrapKey('jwk', wrapped, shared, aes, { name: 'HMAC', hash: 'SHA-256' }, true, ['sign']);
		return new TextDecoder().decode(opened) + hex(await crypto.subtle.exportKey('raw', back));`)
	if want := "secret4a656665"; got != want || err != nil {
		t.Errorf("decrypt and unwrap with a derived key = %q, %v, want %q", got, err, want)
	}
}
