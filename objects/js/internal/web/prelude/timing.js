// User Timing: the marks and measures of performance. The objects of a VM share them.

const { TypeError } = globalThis;

// The oldest entries are dropped, because a VM lives much longer than a request.
const maxEntries = 1000;

export default ({ DOMException, applyWebIDL, host, internal, isObject }) => {
	class PerformanceEntry {
		#fields;
		constructor(key, fields) {
			if (key !== internal) throw new TypeError('Illegal constructor');
			this.#fields = fields;
		}
		get name() { return this.#fields.name; }
		get entryType() { return this.#fields.entryType; }
		get startTime() { return this.#fields.startTime; }
		get duration() { return this.#fields.duration; }
		toJSON() { return { ...this.#fields }; }
	}

	class PerformanceMark extends PerformanceEntry {
		constructor(name, options) {
			super(internal, { name: `${name}`, entryType: 'mark', startTime: options?.startTime ?? host.now(), duration: 0, detail: options?.detail ?? null });
		}
		get detail() { return this.toJSON().detail; }
	}

	class PerformanceMeasure extends PerformanceEntry {
		get detail() { return this.toJSON().detail; }
	}
	for (const Class of [PerformanceEntry, PerformanceMark, PerformanceMeasure]) applyWebIDL(Class);

	let entries = [];
	const matches = (entry, type, name) => (type === undefined || entry.entryType === type) && (name === undefined || entry.name === `${name}`);
	const find = (type, name) => entries.filter((entry) => matches(entry, type, name));

	function add(entry) {
		if (entries.push(entry) > maxEntries) entries.shift();
		return entry;
	}

	function timeOf(mark) {
		if (mark === undefined || typeof mark === 'number') return mark;
		const found = find('mark', mark).at(-1);
		if (found === undefined) throw new DOMException(`The mark "${mark}" does not exist.`, 'SyntaxError');
		return found.startTime;
	}

	function measure(name, first, second) {
		const options = isObject(first) ? first : { start: first ?? undefined, end: second };
		const { duration, detail = null } = options, start = timeOf(options.start);
		const end = timeOf(options.end) ?? (start === undefined || duration === undefined ? host.now() : start + duration);
		const startTime = start ?? (duration === undefined ? 0 : end - duration);
		return add(new PerformanceMeasure(internal, { name: `${name}`, entryType: 'measure', startTime, duration: end - startTime, detail }));
	}

	return {
		__proto__: null, PerformanceEntry, PerformanceMark, PerformanceMeasure, measure,
		mark: (name, options) => add(new PerformanceMark(name, options)),
		find: (type, name) => find(type, name).sort((a, b) => a.startTime - b.startTime),
		clear(type, name) { entries = entries.filter((entry) => !matches(entry, type, name)); },
	};
};
