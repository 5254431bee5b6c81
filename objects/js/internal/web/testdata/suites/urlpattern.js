test('pathname groups', () => {
	for (const [pattern, pathname, groups] of [
		['/rooms/:id', '/rooms/7', { id: '7' }],
		['/rooms/:id', '/rooms/7/users', undefined],
		['/rooms/:id?', '/rooms', { id: undefined }],
		['/rooms/:id(\\d+)', '/rooms/x', undefined],
		['/files/:path+', '/files/a/b', { path: 'a/b' }],
		['/files/:path+', '/files', undefined],
		['/files/:path*', '/files', { path: undefined }],
		['/*.(png|gif)', '/a/b.gif', { 0: 'a/b', 1: 'gif' }],
		['/room{s}?', '/room', {}],
		['/a\\:b', '/a:b', {}],
		['/((?!admin).*)', '/admin/x', undefined],
		['/:slug([\\w-]+)/([^/]+)', '/a-b/c', { 0: 'c', slug: 'a-b' }],
		['/süd/:x', '/a/../s%C3%BCd/ö', { x: '%C3%B6' }],
	]) {
		equal([pattern, new URLPattern({ pathname: pattern }).exec({ pathname })?.pathname.groups], [pattern, groups]);
	}
});

test('constructor strings', () => {
	for (const [args, want] of [
		[['https://*.Example.com'], 'https|*|*|*.example.com||*|*|*'],
		[['http{s}?://ada\\:pw@host:81/:id\\?q=:q#top'], 'http{s}?|ada|pw|host|81|/:id|q=:q|top'],
		[['https://host:443#top'], 'https|*|*|host||/||top'],
		[['http://[\\:\\:1]:81/(.*)'], 'http|*|*|[\\:\\:1]|81|/*|*|*'],
		[['mailto\\::user@host'], 'mailto|*|*|||:user@host|*|*'],
		[['{:id}x', 'https://host/a/b?q'], 'https|*|*|host||/a/{:id}x|*|*'],
		[['?page=*', 'https://host/a+b'], 'https|*|*|host||/a\\+b|page=*|*'],
	]) {
		const p = new URLPattern(...args);
		equal([p.protocol, p.username, p.password, p.hostname, p.port, p.pathname, p.search, p.hash].join('|'), want);
	}
});

test('exec and options', () => {
	const pattern = new URLPattern('https://:tenant.example.com/Rooms/*', { ignoreCase: true });
	const { inputs, hostname } = pattern.exec('/rooms/1', 'https://a.example.com');
	equal([inputs, hostname.groups], [['/rooms/1', 'https://a.example.com'], { tenant: 'a' }]);
	equal(pattern.test(new URL('https://a.example.com/rooms/1?q#h')), true);
	equal(['https://a.b.example.com/rooms/1', 'https://a.example.com:81/rooms/1', 'no URL'].some((url) => pattern.test(url)), false);
	equal([pattern.hasRegExpGroups, new URLPattern({ hash: '(a|b)' }).hasRegExpGroups], [false, true]);
});

test('invalid patterns', async () => {
	for (const pathname of ['/:', '/{a', '/a}', '/()', '/((a))', '/([)', '/:a/:a', '/a\\']) {
		await fails(() => new URLPattern({ pathname }), 'TypeError');
	}
	for (const args of [['/relative'], [{ hostname: 'a b' }], [{ port: '65536' }], [{}, 'https://host']]) {
		await fails(() => new URLPattern(...args), 'TypeError');
	}
});
