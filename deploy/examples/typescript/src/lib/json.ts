// The classes return client data exactly as it was sent. JSON.parse followed by JSON.stringify
// would round 64-bit IDs, turn 1.50 into 1.5 and reorder keys, so such data is kept as text.

/** The text of a JSON value. {@link stringify} writes it unchanged. */
export class RawJSON {
  constructor(readonly text: string) {}

  parse(): unknown {
    return JSON.parse(this.text);
  }
}

/** The fields of a JSON object. The typed getters return undefined for any other type. */
export class Fields extends Map<string, RawJSON> {
  /** Returns undefined for invalid JSON and for null. Other non-objects have no fields. */
  static parse(text: string): Fields | undefined {
    try {
      if (JSON.parse(text) === null) return undefined;
    } catch {
      return undefined;
    }
    return new Fields(text.trimStart().startsWith("{") ? members(text) : []);
  }

  /** Returns a string that has no lone surrogate, and can therefore be stored as UTF-8. */
  string(name: string): string | undefined {
    const value = this.get(name)?.parse();
    return typeof value === "string" && value.isWellFormed() ? value : undefined;
  }

  /** Returns a finite number, or the fallback if the field is absent. */
  number(name: string, fallback?: number): number | undefined {
    const value = this.has(name) ? this.get(name)?.parse() : fallback;
    return typeof value === "number" && Number.isFinite(value) ? value : undefined;
  }

  /** Returns a non-negative integer. */
  index(name: string): number | undefined {
    const value = this.number(name);
    return value !== undefined && Number.isSafeInteger(value) && value >= 0 ? value : undefined;
  }
}

/** Like JSON.stringify, but writes RawJSON unchanged and a Map as an object. */
export function stringify(value: unknown): string {
  if (value instanceof RawJSON) return value.text;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(stringify).join(",")}]`;
  const fields = (value instanceof Map ? [...value] : Object.entries(value))
    .filter(([, field]) => field !== undefined)
    .map(([name, field]) => `${JSON.stringify(name)}:${stringify(field)}`);
  return `{${fields.join(",")}}`;
}

/** Wraps stored JSON text. An absent value stays absent. */
export function raw(text: string | null | undefined): RawJSON | undefined {
  return text ? new RawJSON(text) : undefined;
}

/** Returns the length of a text in UTF-8. */
export function byteLength(text: string): number {
  return new TextEncoder().encode(text).length;
}

/** Splits a valid JSON object into its members. */
function* members(text: string): Generator<[string, RawJSON]> {
  let depth = 0;
  let member: string[] = [];
  for (const token of tokens(text)) {
    if (token === "}" || token === "]") depth--;
    if (depth > 1 || (depth === 1 && token !== ",")) {
      member.push(token);
    } else if (member.length > 0) {
      const [name, _colon, ...value] = member;
      yield [JSON.parse(name), new RawJSON(value.join(""))];
      member = [];
    }
    if (token === "{" || token === "[") depth++;
  }
}

/** Splits valid JSON into tokens and drops the whitespace between them. */
function* tokens(text: string): Generator<string> {
  const token = /["{}[\]:,]|[^\s"{}[\]:,]+/g;
  for (let match = token.exec(text); match; match = token.exec(text)) {
    if (match[0] === '"') token.lastIndex = closingQuote(text, match.index) + 1;
    yield text.slice(match.index, token.lastIndex);
  }
}

function closingQuote(text: string, quote: number): number {
  for (;;) {
    quote = text.indexOf('"', quote + 1);
    let backslashes = 0;
    while (text[quote - backslashes - 1] === "\\") backslashes++;
    if (backslashes % 2 === 0) return quote;
  }
}
