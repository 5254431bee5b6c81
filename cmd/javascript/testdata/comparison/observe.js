// Turns values and outcomes into text that is equal on two runtimes if they behave alike.

export const tagOf = (value) => Object.prototype.toString.call(value).slice(8, -1);

export function show(value) {
  if (typeof value === "string") return JSON.stringify(value).replaceAll('"', "'");
  if (typeof value === "function") return "function";
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value !== "object" || value === null) return Object.is(value, -0) ? "-0" : String(value);
  if (Array.isArray(value)) return `[${value.map(show).join(", ")}]`;
  if (value instanceof Error) return value.name;
  if (value instanceof Date) return `Date(${value.getTime()})`;
  if (value instanceof ArrayBuffer) return `ArrayBuffer(${new Uint8Array(value)})`;
  if (value instanceof Map || value instanceof Set || value instanceof Uint8Array) return tagOf(value) + show([...value]);
  if (tagOf(value) !== "Object") return tagOf(value);
  return `{${Object.entries(value).map(([key, each]) => `${key}: ${show(each)}`).join(", ")}}`;
}

// outcome tells an exception from a rejection. Of an error, it keeps only the name.
export async function outcome(f) {
  let how = "throws";
  try {
    const result = f();
    how = "rejects with";
    return show(await result);
  } catch (error) {
    return `${how} ${error?.name}`;
  }
}

// run returns the outcomes of a table of functions, in order.
export async function run(probes) {
  const seen = {};
  for (const [name, f] of Object.entries(probes)) seen[name] = await outcome(f);
  return seen;
}
