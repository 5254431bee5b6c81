// A subset of Intl for the en-US locale: dates in any time zone, numbers, currencies and collation.
// Other locales fall back to en-US, as resolvedOptions reports.

const { Array, Date, JSON, Math, Number, Object, Proxy, RangeError, String, Symbol, TypeError } = globalThis;

export default (shared) => {
	const { defineHidden, host } = shared;
	const locale = 'en-US';
	const months = ['January', 'February', 'March', 'April', 'May', 'June', 'July', 'August', 'September', 'October', 'November', 'December'];
	const days = ['Sunday', 'Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday'];
	const two = (n) => String(n).padStart(2, '0');

	const option = (options, name, allowed) => {
		const value = options?.[name];
		if (value === undefined) return undefined;
		if (!allowed.includes(`${value}`)) throw new RangeError(`Value ${value} out of range for Intl options property ${name}`);
		return `${value}`;
	};

	const styles = ['full', 'long', 'medium', 'short'];
	const widths = ['2-digit', 'numeric'];
	const names = ['long', 'short', 'narrow'];
	const ofStyle = {
		__proto__: null,
		full: { weekday: 'long', year: 'numeric', month: 'long', day: 'numeric' },
		long: { year: 'numeric', month: 'long', day: 'numeric' },
		medium: { year: 'numeric', month: 'short', day: 'numeric' },
		short: { year: '2-digit', month: 'numeric', day: 'numeric' },
	};
	const ofTimeStyle = {
		__proto__: null,
		full: { hour: 'numeric', minute: '2-digit', second: '2-digit', timeZoneName: 'long' },
		long: { hour: 'numeric', minute: '2-digit', second: '2-digit', timeZoneName: 'short' },
		medium: { hour: 'numeric', minute: '2-digit', second: '2-digit' },
		short: { hour: 'numeric', minute: '2-digit' },
	};

	class DateTimeFormat {
		#options;

		constructor(_, options, needs = 'date') {
			const dateStyle = option(options, 'dateStyle', styles);
			const timeStyle = option(options, 'timeStyle', styles);
			const o = {
				...dateStyle && ofStyle[dateStyle],
				...timeStyle && ofTimeStyle[timeStyle],
			};
			const set = (name, allowed) => { const value = option(options, name, allowed); if (value !== undefined) o[name] = value; };
			set('weekday', names);
			set('year', widths);
			set('month', [...widths, ...names]);
			set('day', widths);
			set('hour', widths);
			set('minute', widths);
			set('second', widths);
			set('timeZoneName', ['short', 'long', 'shortOffset', 'longOffset', 'shortGeneric', 'longGeneric']);
			if (options?.fractionalSecondDigits !== undefined) o.fraction = Number(options.fractionalSecondDigits);
			if (!['weekday', 'year', 'month', 'day', 'hour', 'minute', 'second', 'fraction'].some((name) => name in o)) {
				if (needs !== 'time') Object.assign(o, { year: 'numeric', month: 'numeric', day: 'numeric' });
				if (needs !== 'date') Object.assign(o, { hour: 'numeric', minute: '2-digit', second: '2-digit' });
			}
			const cycle = option(options, 'hourCycle', ['h11', 'h12', 'h23', 'h24']);
			o.hour12 = options?.hour12 === undefined ? cycle !== 'h23' && cycle !== 'h24' : !!options.hour12;
			o.timeZone = options?.timeZone === undefined ? 'UTC' : host.timeZone(`${options.timeZone}`);
			this.#options = o;
			this.format = (date) => this.formatToParts(date).map((part) => part.value).join('');
			defineHidden(this, 'format', this.format);
		}

		formatToParts(date) {
			const o = this.#options;
			const ms = date === undefined ? Date.now() : Number(date);
			if (!(Math.abs(ms) <= 8.64e15)) throw new RangeError('Invalid time value');
			const [offset, abbreviation] = host.zoneAt(o.timeZone, ms);
			const d = new Date(ms + offset * 1000);
			const parts = [];
			const add = (type, value, before = '') => {
				if (parts.length && before) parts.push({ type: 'literal', value: before });
				parts.push({ type, value: String(value) });
			};
			const number = (width, n) => (width === '2-digit' ? two(n % 100) : n);
			const named = (width, list, i) => (width === 'long' ? list[i] : width === 'short' ? list[i].slice(0, 3) : list[i][0]);
			if (o.weekday) add('weekday', named(o.weekday, days, d.getUTCDay()));
			if (names.includes(o.month)) {
				add('month', named(o.month, months, d.getUTCMonth()), ', ');
				if (o.day) add('day', number(o.day, d.getUTCDate()), ' ');
				if (o.year) add('year', number(o.year, d.getUTCFullYear()), o.day ? ', ' : ' ');
			} else {
				if (o.month) add('month', number(o.month, d.getUTCMonth() + 1), ', ');
				if (o.day) add('day', number(o.day, d.getUTCDate()), o.month ? '/' : ' ');
				if (o.year) add('year', number(o.year, d.getUTCFullYear()), o.month || o.day ? '/' : ' ');
			}
			if (o.hour) {
				const h = d.getUTCHours();
				add('hour', number(o.hour12 ? o.hour : '2-digit', o.hour12 ? h % 12 || 12 : h), ', ');
			}
			if (o.minute) add('minute', o.hour || o.second ? two(d.getUTCMinutes()) : d.getUTCMinutes(), o.hour ? ':' : ', ');
			if (o.second) add('second', o.minute ? two(d.getUTCSeconds()) : d.getUTCSeconds(), o.minute ? ':' : ', ');
			if (o.fraction) add('fractionalSecond', String(d.getUTCMilliseconds()).padStart(3, '0').slice(0, o.fraction), o.second ? '.' : '');
			if (o.hour && o.hour12) add('dayPeriod', d.getUTCHours() < 12 ? 'AM' : 'PM', ' ');
			if (o.timeZoneName) add('timeZoneName', abbreviation, parts.length ? o.hour ? ' ' : ', ' : '');
			return parts;
		}

		formatRange(a, b) { return `${this.format(a)} – ${this.format(b)}`; }
		resolvedOptions() {
			const { hour12, fraction, ...o } = this.#options;
			return { locale, calendar: 'gregory', numberingSystem: 'latn', ...o, ...o.hour && { hourCycle: hour12 ? 'h12' : 'h23', hour12 }, ...fraction && { fractionalSecondDigits: fraction } };
		}
	}

	const currencies = { __proto__: null, USD: '$', EUR: '€', GBP: '£', JPY: '¥', INR: '₹', CNY: 'CN¥', KRW: '₩', BRL: 'R$', CAD: 'CA$', AUD: 'A$', MXN: 'MX$', ILS: '₪', VND: '₫' };

	class NumberFormat {
		#options;

		constructor(_, options) {
			const style = option(options, 'style', ['decimal', 'percent', 'currency', 'unit']) ?? 'decimal';
			if (style === 'unit') throw shared.unsupportedError('Intl.NumberFormat with style "unit"');
			const currency = options?.currency === undefined ? undefined : `${options.currency}`.toUpperCase();
			if (style === 'currency' && currency === undefined) throw new TypeError('Currency code is required with currency style.');
			if (options?.notation !== undefined && options.notation !== 'standard' && options.notation !== 'compact') throw shared.unsupportedError(`Intl.NumberFormat with notation "${options.notation}"`);
			const usual = style === 'currency' ? (currency === 'JPY' || currency === 'KRW' || currency === 'VND' ? 0 : 2) : 0;
			const digits = (name, fallback) => {
				const n = options?.[name];
				if (n === undefined) return fallback;
				if (!(Number(n) >= 0 && Number(n) <= 100)) throw new RangeError(`${name} value is out of range.`);
				return Math.floor(n);
			};
			const max = digits('maximumFractionDigits');
			const min = digits('minimumFractionDigits', Math.min(usual, max ?? usual));
			this.#options = {
				style,
				...currency && { currency },
				minimumIntegerDigits: digits('minimumIntegerDigits', 1),
				minimumFractionDigits: min,
				maximumFractionDigits: max ?? Math.max(min, style === 'decimal' ? 3 : usual),
				maximumSignificantDigits: digits('maximumSignificantDigits'),
				useGrouping: options?.useGrouping === undefined ? true : options.useGrouping !== 'false' && !!options.useGrouping,
				notation: options?.notation ?? 'standard',
			};
			if (this.#options.maximumFractionDigits < min) throw new RangeError('maximumFractionDigits value is out of range.');
			defineHidden(this, 'format', (n) => this.formatToParts(n).map((part) => part.value).join(''));
		}

		#number(value) {
			const o = this.#options;
			let unit = '';
			if (o.notation === 'compact') {
				for (const [size, name] of [[1e12, 'T'], [1e9, 'B'], [1e6, 'M'], [1e3, 'K']]) {
					if (value < size) continue;
					value /= size;
					unit = name;
					break;
				}
				return [value < 100 && value % 1 ? value.toFixed(value < 10 ? 1 : 0).replace(/\.0$/, '') : value.toFixed(0), unit];
			}
			if (o.maximumSignificantDigits) return [String(Number(value.toPrecision(o.maximumSignificantDigits))), unit];
			let s = host.fixed(value, o.maximumFractionDigits);
			while (s.includes('.') && s.endsWith('0') && s.length - s.indexOf('.') - 1 > o.minimumFractionDigits) s = s.slice(0, -1);
			return [s.replace(/\.$/, ''), unit];
		}

		formatToParts(value) {
			const o = this.#options;
			const big = typeof value === 'bigint';
			const n = big ? value : Number(value);
			const parts = [];
			const negative = n < 0 || Object.is(n, -0);
			if (negative) parts.push({ type: 'minusSign', value: '-' });
			if (o.style === 'currency') parts.push({ type: 'currency', value: currencies[o.currency] ?? `${o.currency}\u00A0` });
			if (n !== n) parts.push({ type: 'nan', value: 'NaN' });
			else if (n === Infinity || n === -Infinity) parts.push({ type: 'infinity', value: '∞' });
			else {
				const size = negative ? -n : n;
				const [s, unit] = big ? [String(size), ''] : this.#number(o.style === 'percent' ? size * 100 : size);
				const [whole, fraction] = s.split('.');
				const padded = whole.padStart(o.minimumIntegerDigits, '0');
				const groups = o.useGrouping ? padded.replace(/\B(?=(\d{3})+$)/g, ',').split(',') : [padded];
				groups.forEach((group, i) => {
					if (i) parts.push({ type: 'group', value: ',' });
					parts.push({ type: 'integer', value: group });
				});
				if (fraction) parts.push({ type: 'decimal', value: '.' }, { type: 'fraction', value: fraction });
				if (unit) parts.push({ type: 'compact', value: unit });
			}
			if (o.style === 'percent') parts.push({ type: 'percentSign', value: '%' });
			return parts;
		}

		resolvedOptions() { return { locale, numberingSystem: 'latn', ...JSON.parse(JSON.stringify(this.#options)) }; }
	}

	class Collator {
		#options;
		constructor(_, options) {
			this.#options = { usage: 'sort', sensitivity: option(options, 'sensitivity', ['base', 'accent', 'case', 'variant']) ?? 'variant', numeric: !!options?.numeric };
			defineHidden(this, 'compare', (a, b) => host.collate(`${a}`, `${b}`, this.#options.sensitivity, this.#options.numeric));
		}
		resolvedOptions() { return { locale, ...this.#options }; }
	}

	class PluralRules {
		#ordinal;
		constructor(_, options) { this.#ordinal = option(options, 'type', ['cardinal', 'ordinal']) === 'ordinal'; }
		select(n) {
			n = Number(n);
			if (!this.#ordinal) return n === 1 ? 'one' : 'other';
			const [ten, hundred] = [n % 10, n % 100];
			return ten === 1 && hundred !== 11 ? 'one' : ten === 2 && hundred !== 12 ? 'two' : ten === 3 && hundred !== 13 ? 'few' : 'other';
		}
		resolvedOptions() { return { locale, type: this.#ordinal ? 'ordinal' : 'cardinal' }; }
	}

	class ListFormat {
		#word;
		constructor(_, options) { this.#word = option(options, 'type', ['conjunction', 'disjunction', 'unit']) === 'disjunction' ? 'or' : 'and'; }
		format(list) {
			const items = Array.from(list, String);
			if (items.length < 3) return items.join(` ${this.#word} `);
			return `${items.slice(0, -1).join(', ')}, ${this.#word} ${items.at(-1)}`;
		}
	}

	// callable lets a class be called without new, which the older Intl constructors allow.
	const callable = (Class) => new Proxy(Class, { __proto__: null, apply: (_, self, args) => new Class(...args) });

	const Intl = { getCanonicalLocales: (list) => (list === undefined ? [] : Array.isArray(list) ? list.map(String) : [String(list)]) };
	for (const Class of [DateTimeFormat, NumberFormat, Collator, PluralRules, ListFormat]) {
		defineHidden(Intl, Class.name, callable(Class));
		defineHidden(Class, 'supportedLocalesOf', (list) => Intl.getCanonicalLocales(list).filter((l) => l.startsWith('en')));
		Object.defineProperty(Class.prototype, Symbol.toStringTag, { __proto__: null, value: `Intl.${Class.name}`, configurable: true });
	}
	for (const name of ['RelativeTimeFormat', 'DisplayNames', 'Segmenter', 'Locale', 'DurationFormat']) {
		defineHidden(Intl, name, { [name]: class { constructor() { throw shared.unsupportedError(`Intl.${name}`); } } }[name]);
	}
	Object.defineProperty(Intl, Symbol.toStringTag, { __proto__: null, value: 'Intl', configurable: true });

	return { __proto__: null, Intl, DateTimeFormat, NumberFormat, Collator };
};
