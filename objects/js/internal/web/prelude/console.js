// The console. Each call produces one entry in the object's log.

const counts = new Map();
const startTimes = new Map();
let indent = '';

// format joins console arguments. The first may contain format specifiers such as %s.
function format(args) {
	let i = 0;
	let line = '';
	if (typeof args[0] === 'string') {
		i = 1;
		line = args.length === 1 ? args[0] : args[0].replace(/%[sdifjoOc%]/g, (specifier) => {
			if (specifier === '%%') return '%';
			return i < args.length ? formatAs(specifier, args[i++]) : specifier;
		});
	}
	for (; i < args.length; i++) line += `${i ? ' ' : ''}${typeof args[i] === 'string' ? args[i] : inspect(args[i])}`;
	return line;
}

function formatAs(specifier, value) {
	switch (specifier) {
		case '%s': return typeof value === 'string' ? value : isObject(value) ? inspect(value, 0) : inspect(value);
		case '%d': return isObject(value) || typeof value === 'symbol' ? 'NaN' : typeof value === 'bigint' ? `${value}n` : `${Number(value)}`;
		case '%i': return typeof value === 'symbol' ? 'NaN' : typeof value === 'bigint' ? `${value}n` : `${parseInt(value, 10)}`;
		case '%f': return typeof value === 'symbol' ? 'NaN' : `${globalThis.parseFloat(value)}`;
		case '%j': return JSON.stringify(value) ?? 'undefined';
		case '%c': return '';
	}
	return inspect(value, specifier === '%o' ? 4 : maxDepth - 1);
}

const write = (level, line) => host.log(level, indent ? `${indent}${line.replaceAll('\n', `\n${indent}`)}` : line);
const logger = (level) => (...args) => write(level, format(args));
const label = (value) => (value === undefined ? 'default' : `${value}`);

function elapsed(name, args) {
	const startTime = startTimes.get(name);
	if (startTime === undefined) {
		write('warn', `No such label '${name}' for console.time()`);
		return;
	}
	const ms = host.now() - startTime;
	const time = ms >= 1000 ? `${(ms / 1000).toFixed(3)}s` : `${Number(ms.toFixed(3))}ms`;
	write('info', `${name}: ${time}${args.length ? ` ${format(args)}` : ''}`);
}

function table(data, columns) {
	if (!isObject(data)) {
		write('info', format([data]));
		return;
	}
	const rows = data instanceof Map ? [...data.entries()] : Object.entries(data instanceof Set ? [...data] : data);
	const heads = new Set(columns ?? []);
	if (!columns) for (const [, row] of rows) if (isObject(row)) for (const key of Object.keys(row)) heads.add(key);
	const values = !columns && rows.some(([, row]) => !isObject(row));
	const grid = [['(index)', ...heads, ...values ? ['Values'] : []]];
	for (const [key, row] of rows.slice(0, maxItems)) {
		const cells = [...heads].map((head) => (isObject(row) && head in row ? inspect(row[head], 0) : ''));
		grid.push([String(key), ...cells, ...values ? [isObject(row) ? '' : inspect(row)] : []]);
	}
	const widths = grid[0].map((_, i) => Math.max(...grid.map((row) => row[i].length)) + 2);
	const rule = (left, middle, right) => left + widths.map((w) => '─'.repeat(w)).join(middle) + right;
	const lines = grid.map((row) => `│${row.map((cell, i) => ` ${cell.padEnd(widths[i] - 1)}`).join('│')}│`);
	write('info', [rule('┌', '┬', '┐'), lines[0], rule('├', '┼', '┤'), ...lines.slice(1), rule('└', '┴', '┘')].join('\n'));
}

const console = Object.assign(Object.create({}), {
	log: logger('info'),
	info: logger('info'),
	debug: logger('debug'),
	warn: logger('warn'),
	error: logger('error'),
	dirxml: logger('info'),
	dir(value, init) { write('info', inspect(value, toDictionary(init, 'console.dir\'s options').depth ?? maxDepth - 1)); },
	trace(...args) { write('error', `Trace${args.length ? `: ${format(args)}` : ''}\n${framesOf(new Error()).replace(/^.*\n/, '').trimEnd()}`); },
	assert(condition, ...args) {
		if (condition) return;
		if (typeof args[0] === 'string') args[0] = `Assertion failed: ${args[0]}`;
		else args.unshift('Assertion failed');
		write('error', format(args));
	},
	count(name) {
		name = label(name);
		const n = (counts.get(name) ?? 0) + 1;
		counts.set(name, n);
		write('info', `${name}: ${n}`);
	},
	countReset(name) {
		name = label(name);
		if (!counts.delete(name)) write('warn', `Count for '${name}' does not exist`);
	},
	time(name) {
		name = label(name);
		if (startTimes.has(name)) write('warn', `Label '${name}' already exists for console.time()`);
		else startTimes.set(name, host.now());
	},
	timeLog(name, ...args) { elapsed(label(name), args); },
	timeEnd(name) {
		name = label(name);
		elapsed(name, []);
		startTimes.delete(name);
	},
	group(...args) {
		if (args.length) write('info', format(args));
		if (indent.length < 40) indent += '  ';
	},
	groupCollapsed(...args) { console.group(...args); },
	groupEnd() { indent = indent.slice(2); },
	table,
	context: () => console,
	clear: noop,
	timeStamp: noop,
	profile: noop,
	profileEnd: noop,
});
Object.defineProperty(console, Symbol.toStringTag, { __proto__: null, value: 'console', configurable: true });
defineHidden(globalThis, 'console', console);
