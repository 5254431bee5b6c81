// Formatting and sorting by locale.
const date = new Date(Date.UTC(2026, 2, 5, 14, 7, 9, 42));
const table = (inputs, f) => Object.fromEntries(inputs.map((input) => [JSON.stringify(input).replaceAll('"', ""), () => f(input)]));
const locales = [
  "en", "en-US", "en-AU", "en-CA", "en-GB", "de", "es-ES", "fr-FR", "it-IT", "ja-JP", "nl-NL", "pl-PL", "pt-BR", "ru-RU", "sv-SE", "tr-TR", "zh-CN",
  "ko-KR", "default", ["en-US", "de"], [], "not a locale",
];
const currencies = { "en-AU": "AUD", "en-CA": "CAD", "en-GB": "GBP", ja: "JPY", pl: "PLN", pt: "BRL", ru: "RUB", sv: "SEK", tr: "TRY", zh: "CNY" };
const currencyOf = (locale) => currencies[locale] ?? currencies[`${locale}`.slice(0, 2)] ?? "EUR";

// combinations returns every object that takes each option from its list.
const combinations = (lists) => Object.entries(lists)
  .reduce((all, [name, values]) => all.flatMap((options) => values.map((value) => ({ ...options, [name]: value }))), [{}]);
const widths = ["numeric", "2-digit"];
const numeric = [{}, ...widths.map((width) => ({ year: "numeric", month: width, day: width }))].flatMap((day) =>
  [{}, ...combinations({ hour: widths, minute: widths, second: [undefined, ...widths], hour12: [undefined, false] })].map((time) => ({ ...day, ...time })));

// digest keeps the recorded results short.
const digest = async (texts) => new Uint32Array(await crypto.subtle.digest("SHA-1", new TextEncoder().encode(texts.join())))[0];

export default {
  "date by locale": table(locales, (locale) => date.toLocaleDateString(locale)),
  "time by locale": table(locales, (locale) => date.toLocaleTimeString(locale)),
  "date and time by locale": table(locales, (locale) => date.toLocaleString(locale, { timeZone: "Asia/Tokyo" })),
  "numeric options by locale": table(locales, (locale) => digest(numeric.map((options) => new Date(2e12 - 1e9).toLocaleString(locale, options)))),
  "month name by locale": table(["en", "en-GB", "de"], (locale) => date.toLocaleDateString(locale, { dateStyle: "long" })),
  "number by locale": table(locales, (locale) => [-1234567.891, 1234].map((n) => n.toLocaleString(locale))),
  "currency by locale": table(locales, (locale) => (-12.5).toLocaleString(locale, { style: "currency", currency: currencyOf(locale) })),
  "order by locale": table(locales, (locale) => ["z", "ä", "B", "a"].sort((a, b) => a.localeCompare(b, locale))),
  "plural by locale": table(["en", "en-GB", "de"], (locale) => new Intl.PluralRules(locale).select(1)),
  "list by locale": table(["en", "en-GB", "de"], (locale) => new Intl.ListFormat(locale).format(["a", "b", "c"])),
  "date options": table([
    { dateStyle: "full" }, { dateStyle: "short", timeStyle: "short" }, { dateStyle: "long", timeStyle: "long" }, { timeStyle: "full" },
    { month: "long", day: "numeric", hour: "numeric", minute: "2-digit" }, { month: "short", year: "numeric" }, { weekday: "short" },
    { weekday: "short", hour: "numeric" }, { hour: "numeric", hour12: false }, { hour: "numeric", hourCycle: "h11" }, { era: "short" },
    { timeZone: "America/New_York", timeZoneName: "short" }, { timeZone: "Europe/Berlin", timeZoneName: "short" },
    { timeZone: "Asia/Kolkata", timeZoneName: "shortOffset" }, { timeZone: "Asia/Kolkata", timeZoneName: "longOffset" },
    { timeZone: "Asia/Tokyo", timeZoneName: "long" }, { timeZone: "+02:00", hour: "numeric" }, { timeZone: "Nowhere" },
    { second: "2-digit", fractionalSecondDigits: 2 }, { calendar: "buddhist" }, { dayPeriod: "long" },
  ], (options) => new Intl.DateTimeFormat("en-US", options).format(date)),
  "date defaults": {
    "date with a time option": () => date.toLocaleDateString("en-US", { hour: "numeric" }),
    "time with a date option": () => date.toLocaleTimeString("en-US", { weekday: "long" }),
    "toString": () => date.toString(),
    "resolvedOptions": () => new Intl.DateTimeFormat().resolvedOptions().timeZone,
    "parse": () => ["2026-03-05 14:07:09", "March 5, 2026", "3/5/2026, 2:07:09 PM", "2026/03/05", "5 Mar 2026 14:07 GMT+2"].map(Date.parse),
  },
  "number options": table([
    { maximumFractionDigits: 0 }, { minimumFractionDigits: 4 }, { style: "percent" }, { notation: "compact" },
    { notation: "compact", compactDisplay: "long" }, { notation: "compact", maximumFractionDigits: 2 }, { signDisplay: "always" },
    { maximumSignificantDigits: 2 }, { minimumSignificantDigits: 9 }, { useGrouping: false }, { roundingMode: "floor", maximumFractionDigits: 0 },
    { style: "currency", currency: "EUR" }, { style: "currency", currency: "CHF" }, { style: "currency", currency: "USD", currencyDisplay: "code" },
    { style: "unit", unit: "meter" }, { notation: "scientific" },
  ], (options) => (1234.567).toLocaleString("en-US", options)),
  "list options": table([{ type: "disjunction" }, { type: "unit" }, { style: "short" }], (options) => new Intl.ListFormat("en", options).format(["a", "b", "c"])),
};
