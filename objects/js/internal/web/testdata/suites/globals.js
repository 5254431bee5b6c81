test('Headers combine, sort and validate', async () => {
	const headers = new Headers([['B', ' 1 '], ['b', '2'], ['Set-Cookie', 'x'], ['set-cookie', 'y'], ['a', '']]);
	equal([...headers], [['a', ''], ['b', '1, 2'], ['set-cookie', 'x'], ['set-cookie', 'y']]);
	await fails(() => headers.set('a b', '1'), 'TypeError');
	await fails(() => headers.set('a', '1\n2'), 'TypeError');
});

test('URLSearchParams update their URL', () => {
	const url = new URL('https://host/?b=1&a=%C3%A4&b=2');
	url.searchParams.set('b', 'x y&~*');
	url.searchParams.sort();
	equal([url.search, url.searchParams.get('a')], ['?a=%C3%A4&b=x+y%26%7E*', 'ä']);
});

test('TextDecoder streams and validates', async () => {
	const decoder = new TextDecoder();
	equal([[0xE2, 0x82], [0xAC, 0xE2]].map((bytes) => decoder.decode(Uint8Array.from(bytes), { stream: true })), ['', '€']);
	equal(decoder.decode(), '\uFFFD');
	equal(new TextDecoder('utf-16le').decode(Uint8Array.of(0xFF, 0xFE, 0x61, 0)), 'a');
	await fails(() => new TextDecoder('utf-8', { fatal: true }).decode(Uint8Array.of(0xFF)), 'TypeError');
	equal(new TextEncoder().encodeInto('a€', new Uint8Array(3)), { read: 1, written: 1 });
});

test('base64', async () => {
	equal([btoa('\xFFa'), atob(' /2 E')], ['/2E=', '\xFFa']);
	await fails(() => atob('a'), 'InvalidCharacterError');
	await fails(() => btoa('€'), 'InvalidCharacterError');
});

test('listeners are removed by once and by a signal', () => {
	const [target, abort, log] = [new EventTarget(), new AbortController(), []];
	target.addEventListener('x', () => log.push('once'), { once: true });
	target.addEventListener('x', () => log.push('signal'), { signal: AbortSignal.any([abort.signal]) });
	target.addEventListener('x', (event) => event.preventDefault());
	equal(target.dispatchEvent(new Event('x', { cancelable: true })), false);
	abort.abort();
	equal([target.dispatchEvent(new Event('x')), log], [true, ['once', 'signal']]);
});

test('a body can be read once', async () => {
	const response = Response.json({ a: 1 });
	const clone = response.clone();
	await response.body.getReader().read();
	equal([response.bodyUsed, clone.bodyUsed, await clone.json()], [true, false, { a: 1 }]);
	await fails(clone.text(), 'TypeError');
	await fails(() => new Request('https://host', { body: 'a' }), 'TypeError');
	await fails(() => new Response('', { status: 600 }), 'RangeError');
});

test('structuredClone keeps cycles and transfers buffers', async () => {
	const value = { buffer: new ArrayBuffer(2) };
	value.self = value;
	const copy = structuredClone(value, { transfer: [value.buffer] });
	equal([copy.self === copy, copy.buffer.byteLength, value.buffer.byteLength], [true, 2, 0]);
	await fails(() => structuredClone(() => {}), 'DataCloneError');
});
