// A subset of Intl. It has dates, numbers and currencies in en-US, and their numeric forms in the locales of
// the table below. A result is either that of ICU, or an error that names the locale or option.

const { Array, Date, JSON, Math, Number, Object, Proxy, RangeError, Set, String, Symbol, TypeError } = globalThis;

export default (shared) => {
	const { defineHidden, defineUnavailable, host } = shared;
	// The columns are a date, a time, what joins them, the separators of groups and decimals, the local currency
	// and an amount of it. A doubled letter in a date or time is padded to two digits.
	const locales = {
		__proto__: null,
		'en-US': ['m/d/y', 'h AM PM', ', ', ',', '.', 'USD', '-$#'],
		'en-AU': ['dd/mm/y', 'h am pm', ', ', ',', '.', 'AUD', '-$#'],
		'en-CA': ['y-mm-dd', 'h a.m. p.m.', ', ', ',', '.', 'CAD', '-$#'],
		'en-GB': ['dd/mm/y', 'HH', ', ', ',', '.', 'GBP', '-£#'],
		'de-DE': ['d.m.y', 'HH', ', ', '.', ',', 'EUR', '-#\u00A0€'],
		'es-ES': ['d/m/y', 'H', ', ', '.', ',', 'EUR', '-#\u00A0€'],
		'fr-FR': ['dd/mm/y', 'HH', ' ', '\u202F', ',', 'EUR', '-#\u00A0€'],
		'it-IT': ['dd/mm/y', 'HH', ', ', '.', ',', 'EUR', '-#\u00A0€'],
		'ja-JP': ['y/m/d', 'H', ' ', ',', '.', 'JPY', '-￥#'],
		'nl-NL': ['d-m-y', 'HH', ', ', '.', ',', 'EUR', '€\u00A0-#'],
		'pl-PL': ['d.mm.y', 'HH', ', ', '\u00A0', ',', 'PLN', '-#\u00A0zł'],
		'pt-BR': ['dd/mm/y', 'HH', ', ', '.', ',', 'BRL', '-R$\u00A0#'],
		'ru-RU': ['dd.mm.y', 'HH', ', ', '\u00A0', ',', 'RUB', '-#\u00A0₽'],
		'sv-SE': ['y-mm-dd', 'HH', ' ', '\u00A0', ',', 'SEK', '-#\u00A0kr'],
		'tr-TR': ['dd.mm.y', 'HH', ' ', '.', ',', 'TRY', '-₺#'],
		'zh-CN': ['y/m/d', 'HH', ' ', ',', '.', 'CNY', '-¥#'],
	};

	const getCanonicalLocales = (list = []) => [...new Set((typeof list === 'string' ? [list] : Array.from(list)).map((name) => host.locale(`${name}`)))];
	// Programs pass "default" to skip the argument. ICU takes it for a language that it lacks.
	const firstOf = (list) => (list === undefined || list === 'default' ? undefined : getCanonicalLocales(list)[0]) ?? 'en-US';
	const knownLocale = (name) => Object.keys(locales).find((known) => known === name || known.startsWith(`${name}-`));

	// localeOf returns the entry of the table for the first of the requested locales.
	function localeOf(requested, what, accepts = () => true) {
		const name = firstOf(requested), known = knownLocale(name);
		if (known === undefined || !accepts(known)) throw shared.unsupportedError(`Intl.${what} with the locale ${name}`);
		return known;
	}

	// refuse throws if an option that is not implemented differs from its default.
	function refuse(what, options, defaults) {
		for (const [name, usual] of Object.entries(defaults)) {
			if ((options?.[name] ?? usual) !== usual) throw shared.unsupportedError(`Intl.${what} with ${name}: ${options[name]}`);
		}
	}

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

	// zoneName returns the name of a time zone in en-US, which abbreviates only those of North America.
	function zoneName(style, zone, offset, abbreviation) {
		if (zone === 'UTC' && style === 'long') return 'Coordinated Universal Time';
		const american = /^(America\/|US\/|Pacific\/Honolulu)/.test(zone) && /^(AK|[AECMPH])[SD]T$/.test(abbreviation);
		if (style === 'short' && (zone === 'UTC' || american)) return abbreviation;
		const hours = Math.floor(Math.abs(offset) / 3600), minutes = Math.floor(Math.abs(offset) / 60) % 60;
		return `GMT${offset < 0 ? '-' : '+'}${style === 'longOffset' ? two(hours) : hours}${minutes || style === 'longOffset' ? `:${two(minutes)}` : ''}`;
	}

	// isNumeric reports whether options select a whole date, a time or both, in digits.
	function isNumeric({ weekday, year, month, day, hour, minute, second, fraction, timeZoneName }) {
		const date = year === 'numeric' && day !== undefined && month === day, time = hour && minute;
		return !(weekday || fraction || timeZoneName) && (date || !(year || month || day)) && (time || !(hour || minute || second));
	}

	class DateTimeFormat {
		#options;
		#locale;
		#format;
		#padsHour;

		// needs is what toLocaleDateString and its siblings add to the options.
		constructor(requested, options, needs) {
			const locale = this.#locale = localeOf(requested, 'DateTimeFormat'), [, clock] = locales[locale];
			refuse('DateTimeFormat', options, { calendar: 'gregory', numberingSystem: 'latn', era: null, dayPeriod: null });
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
			const hasDate = ['weekday', 'year', 'month', 'day'].some((name) => name in o);
			const hasTime = ['hour', 'minute', 'second', 'fraction'].some((name) => name in o);
			const empty = !hasDate && !hasTime;
			if (needs === 'date' ? !hasDate : empty && needs !== 'time') Object.assign(o, { year: 'numeric', month: 'numeric', day: 'numeric' });
			if (needs === 'time' ? !hasTime : empty && needs === 'both') Object.assign(o, { hour: 'numeric', minute: 'numeric', second: 'numeric' });
			const cycle = option(options, 'hourCycle', ['h11', 'h12', 'h23', 'h24']), usually12 = clock[0] === 'h';
			if (cycle === 'h11' || cycle === 'h24') refuse('DateTimeFormat', options, { hourCycle: null });
			o.hour12 = options?.hour12 === undefined ? cycle === undefined ? usually12 : cycle === 'h12' : !!options.hour12;
			o.timeZone = options?.timeZone === undefined ? 'UTC' : host.timeZone(`${options.timeZone}`);
			if (o.timeZoneName?.endsWith('Generic') || o.timeZoneName === 'long' && o.timeZone !== 'UTC') {
				throw shared.unsupportedError(`Intl.DateTimeFormat with the ${o.timeZoneName} name of a time zone`);
			}
			if (locale !== 'en-US' && (dateStyle || timeStyle || !isNumeric(o) || o.hour && o.hour12 && !usually12)) {
				throw shared.unsupportedError(`Intl.DateTimeFormat with the locale ${locale} and anything but a numeric date or time`);
			}
			this.#padsHour = o.hour === '2-digit' || (usually12 ? !o.hour12 : clock === 'HH' && o.minute === 'numeric' && o.second !== '2-digit');
			this.#options = o;
		}

		get format() { return this.#format ??= (date) => this.formatToParts(date).map((part) => part.value).join(''); }

		formatToParts(date) {
			const o = this.#options;
			const ms = date === undefined ? Date.now() : Number(date);
			if (!(Math.abs(ms) <= 8.64e15)) throw new RangeError('Invalid time value');
			const [offset, abbreviation] = host.zoneAt(o.timeZone, ms);
			const d = new Date(ms + offset * 1000);
			const parts = [], [pattern, clock, comma] = locales[this.#locale];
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
			} else if (o.year && o.month && o.day) {
				const fields = { y: ['year', d.getUTCFullYear()], m: ['month', d.getUTCMonth() + 1], d: ['day', d.getUTCDate()] };
				for (const [, separator, letters] of pattern.matchAll(/(\W?)(\w+)/g)) {
					const [type, n] = fields[letters[0]];
					add(type, number(letters.length > 1 ? '2-digit' : o[type], n), separator || ', ');
				}
			} else {
				if (o.month) add('month', number(o.month, d.getUTCMonth() + 1), ', ');
				if (o.day) add('day', number(o.day, d.getUTCDate()), o.month ? '/' : ' ');
				if (o.year) add('year', number(o.year, d.getUTCFullYear()), o.month || o.day ? '/' : ' ');
			}
			if (o.hour) {
				const h = d.getUTCHours();
				add('hour', number(this.#padsHour && '2-digit', o.hour12 ? h % 12 || 12 : h), o.month === 'long' ? ' at ' : o.month || o.day ? comma : ' ');
			}
			if (o.minute) add('minute', o.hour || o.second ? two(d.getUTCMinutes()) : d.getUTCMinutes(), o.hour ? ':' : ', ');
			if (o.second) add('second', o.minute ? two(d.getUTCSeconds()) : d.getUTCSeconds(), o.minute ? ':' : ', ');
			if (o.fraction) add('fractionalSecond', String(d.getUTCMilliseconds()).padStart(3, '0').slice(0, o.fraction), o.second ? '.' : '');
			if (o.hour && o.hour12) add('dayPeriod', clock.split(' ')[d.getUTCHours() < 12 ? 1 : 2], ' ');
			if (o.timeZoneName) add('timeZoneName', zoneName(o.timeZoneName, o.timeZone, offset, abbreviation), parts.length ? o.hour ? ' ' : ', ' : '');
			return parts;
		}

		resolvedOptions() {
			const { hour12, fraction, ...o } = this.#options;
			return { locale: this.#locale, calendar: 'gregory', numberingSystem: 'latn', ...o, ...o.hour && { hourCycle: hour12 ? 'h12' : 'h23', hour12 }, ...fraction && { fractionalSecondDigits: fraction } };
		}
	}

	const currencies = { __proto__: null, USD: '$', EUR: '€', GBP: '£', JPY: '¥', INR: '₹', CNY: 'CN¥', KRW: '₩', BRL: 'R$', CAD: 'CA$', AUD: 'A$', MXN: 'MX$', ILS: '₪', VND: '₫' };

	class NumberFormat {
		#options;
		#locale;
		#format;
		#roundsCompactly;

		constructor(requested, options) {
			const locale = this.#locale = localeOf(requested, 'NumberFormat');
			refuse('NumberFormat', options, {
				numberingSystem: 'latn', compactDisplay: 'short', currencyDisplay: 'symbol', currencySign: 'standard', signDisplay: 'auto',
				roundingMode: 'halfExpand', roundingIncrement: 1, roundingPriority: 'auto', trailingZeroDisplay: 'auto', minimumSignificantDigits: 1,
			});
			const style = option(options, 'style', ['decimal', 'percent', 'currency', 'unit']) ?? 'decimal';
			if (style === 'unit') throw shared.unsupportedError('Intl.NumberFormat with style "unit"');
			const currency = options?.currency === undefined ? undefined : `${options.currency}`.toUpperCase();
			if (style === 'currency' && currency === undefined) throw new TypeError('Currency code is required with currency style.');
			if (options?.notation !== undefined && options.notation !== 'standard' && options.notation !== 'compact') throw shared.unsupportedError(`Intl.NumberFormat with notation "${options.notation}"`);
			if (locale !== 'en-US') {
				refuse(`NumberFormat for ${locale}`, options, { notation: 'standard' });
				if (style !== 'decimal') refuse(`NumberFormat for ${locale}`, options, { style: 'currency', currency: locales[locale][5] });
			}
			const usual = style === 'currency' ? (currency === 'JPY' || currency === 'KRW' || currency === 'VND' ? 0 : 2) : 0;
			const digits = (name, fallback) => {
				const n = options?.[name];
				if (n === undefined) return fallback;
				if (!(Number(n) >= 0 && Number(n) <= 100)) throw new RangeError(`${name} value is out of range.`);
				return Math.floor(n);
			};
			const max = digits('maximumFractionDigits');
			const min = digits('minimumFractionDigits', Math.min(usual, max ?? usual));
			this.#roundsCompactly = max === undefined && options?.minimumFractionDigits === undefined && options?.maximumSignificantDigits === undefined;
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
		}

		get format() { return this.#format ??= (n) => this.formatToParts(n).map((part) => part.value).join(''); }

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
				if (this.#roundsCompactly) return [value < 100 && value % 1 ? value.toFixed(value < 10 ? 1 : 0).replace(/\.0$/, '') : value.toFixed(0), unit];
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
			const [, , , comma, point, , amount] = locales[this.#locale];
			if (n !== n) parts.push({ type: 'nan', value: 'NaN' });
			else if (n === Infinity || n === -Infinity) parts.push({ type: 'infinity', value: '∞' });
			else {
				const size = negative ? -n : n;
				const [s, unit] = big ? [String(size), ''] : this.#number(o.style === 'percent' ? size * 100 : size);
				const [whole, fraction] = s.split('.');
				const padded = whole.padStart(o.minimumIntegerDigits, '0');
				const grouped = o.useGrouping && padded.length > (/^(es|it|pl)/.test(this.#locale) ? 4 : 3);
				const groups = grouped ? padded.replace(/\B(?=(\d{3})+$)/g, ',').split(',') : [padded];
				groups.forEach((group, i) => {
					if (i) parts.push({ type: 'group', value: comma });
					parts.push({ type: 'integer', value: group });
				});
				if (fraction) parts.push({ type: 'decimal', value: point }, { type: 'fraction', value: fraction });
				if (unit) parts.push({ type: 'compact', value: unit });
			}
			if (o.style === 'percent') parts.push({ type: 'percentSign', value: '%' });
			const symbol = currencies[o.currency] ?? `${o.currency}\u00A0`;
			const pattern = o.style !== 'currency' ? '-#' : this.#locale === 'en-US' ? `-${symbol}#` : amount;
			return pattern.match(/[-#\u00A0]|[^-#\u00A0]+/g).flatMap((value) => {
				if (value === '-') return negative ? { type: 'minusSign', value: this.#locale === 'sv-SE' ? '\u2212' : value } : [];
				return value === '#' ? parts : { type: value === '\u00A0' ? 'literal' : 'currency', value };
			});
		}

		resolvedOptions() { return { locale: this.#locale, numberingSystem: 'latn', ...JSON.parse(JSON.stringify(this.#options)) }; }
	}

	class Collator {
		#options;
		#compare;
		constructor(requested, options) {
			refuse('Collator', options, { caseFirst: 'false', ignorePunctuation: false, collation: 'default' });
			const locale = firstOf(requested);
			const sensitivity = option(options, 'sensitivity', ['base', 'accent', 'case', 'variant']) ?? 'variant';
			this.#options = { locale, usage: 'sort', sensitivity, numeric: !!options?.numeric };
		}
		get compare() {
			const { locale, sensitivity, numeric } = this.#options;
			return this.#compare ??= (a, b) => host.collate(`${a}`, `${b}`, locale, sensitivity, numeric);
		}
		resolvedOptions() { return { ...this.#options }; }
	}

	class PluralRules {
		#locale;
		#ordinal;
		constructor(requested, options) {
			this.#locale = localeOf(requested, 'PluralRules', (locale) => locale.startsWith('en'));
			this.#ordinal = option(options, 'type', ['cardinal', 'ordinal']) === 'ordinal';
		}
		select(n) {
			n = Number(n);
			if (!this.#ordinal) return n === 1 ? 'one' : 'other';
			const [ten, hundred] = [n % 10, n % 100];
			return ten === 1 && hundred !== 11 ? 'one' : ten === 2 && hundred !== 12 ? 'two' : ten === 3 && hundred !== 13 ? 'few' : 'other';
		}
		resolvedOptions() { return { locale: this.#locale, type: this.#ordinal ? 'ordinal' : 'cardinal' }; }
	}

	class ListFormat {
		#word;
		constructor(requested, options) {
			localeOf(requested, 'ListFormat', (locale) => locale === 'en-US');
			const type = option(options, 'type', ['conjunction', 'disjunction', 'unit']) ?? 'conjunction', style = option(options, 'style', names);
			if (type === 'unit' || style === 'narrow') refuse('ListFormat', options, { type: 'conjunction', style: 'long' });
			this.#word = type === 'disjunction' ? 'or' : style === 'short' ? '&' : 'and';
		}
		format(list) {
			const items = Array.from(list, String);
			if (items.length < 3) return items.join(` ${this.#word} `);
			return `${items.slice(0, -1).join(', ')}, ${this.#word} ${items.at(-1)}`;
		}
	}

	// callable lets a class be called without new, which the older Intl constructors allow.
	const callable = (Class) => new Proxy(Class, { __proto__: null, apply: (_, self, args) => new Class(...args) });

	const Intl = { getCanonicalLocales };
	for (const Class of [DateTimeFormat, NumberFormat, Collator, PluralRules, ListFormat]) {
		defineHidden(Intl, Class.name, callable(Class));
		defineHidden(Class, 'supportedLocalesOf', (list) => getCanonicalLocales(list).filter(knownLocale));
		Object.defineProperty(Class.prototype, Symbol.toStringTag, { __proto__: null, value: `Intl.${Class.name}`, configurable: true });
	}
	defineUnavailable(Intl, 'Intl', 'RelativeTimeFormat', 'DisplayNames', 'Segmenter', 'Locale', 'DurationFormat', 'supportedValuesOf');
	defineUnavailable(DateTimeFormat.prototype, 'Intl.DateTimeFormat', 'formatRange', 'formatRangeToParts');
	defineUnavailable(NumberFormat.prototype, 'Intl.NumberFormat', 'formatRange', 'formatRangeToParts');
	defineUnavailable(ListFormat.prototype, 'Intl.ListFormat', 'formatToParts', 'resolvedOptions');
	defineUnavailable(PluralRules.prototype, 'Intl.PluralRules', 'selectRange');
	Object.defineProperty(Intl, Symbol.toStringTag, { __proto__: null, value: 'Intl', configurable: true });

	return { __proto__: null, Intl, DateTimeFormat, NumberFormat, Collator };
};
