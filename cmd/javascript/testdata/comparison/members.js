// Walks globals, classes and handles. A name in parentheses is a fact about the value as a whole.
import { outcome, show, tagOf } from "./observe.js";

const roots = [null, Object.prototype, Function.prototype];

// Names with an underscore, and symbols that the language does not define, are private to a runtime.
const isPublic = (key) => (typeof key === "string" ? key[0] !== "_" : key.description.startsWith("Symbol.") && key !== Symbol.toStringTag);

// Functions that only throw are marked, by Holdfast and by unenv.
const isUnavailable = (f) => Object.hasOwn(f, Symbol.for("holdfast.unavailable")) || Object.hasOwn(f, "__unenv__");
const kindOf = (value) => (value === null ? "null" : typeof value === "function" && isUnavailable(value) ? "unavailable" : typeof value);

// descriptors returns the own and inherited properties, wherever in the prototype chain they are.
function descriptors(value) {
  const found = new Map();
  for (let at = Object(value); !roots.includes(at); at = Object.getPrototypeOf(at)) {
    for (const key of Reflect.ownKeys(at)) {
      if (!found.has(key) && key !== "constructor" && isPublic(key)) found.set(key, Object.getOwnPropertyDescriptor(at, key));
    }
  }
  return [...found].sort(([a], [b]) => (nameOf(a) < nameOf(b) ? -1 : 1));
}

const nameOf = (key) => (typeof key === "symbol" ? `[${key.description}]` : key);

function typeOf(object, key) {
  try {
    return kindOf(object[key]);
  } catch (error) {
    return `throws ${error.name}`;
  }
}

// typesOf returns the type of each member.
export function typesOf(value) {
  const intrinsic = typeof value === "function" ? ["length", "name", "prototype", "arguments", "caller"] : [];
  return Object.fromEntries(descriptors(value).filter(([key]) => !intrinsic.includes(key)).map(([key]) => [nameOf(key), typeOf(value, key)]));
}

export const ofHandle = (value) => ({
  "(tag)": tagOf(value), "(constructor)": `${value?.constructor?.name}`, "(keys)": show(Object.keys(value ?? {}).sort()), ...typesOf(value),
});

async function ofClass(Class) {
  const seen = { "(tag)": tagOf(Class.prototype), "(new)": await outcome(() => typeof new Class()) };
  for (const [name, type] of Object.entries(typesOf(Class))) if (Object.hasOwn(Class, name)) seen[`static ${name}`] = type;
  for (const [key, { get, set, value }] of descriptors(Class.prototype)) seen[nameOf(key)] = set ? "accessor" : get ? "getter" : kindOf(value);
  return seen;
}

// ofNamespace returns a group for the namespace, and one for each of its classes and objects. node.js has process.
export async function ofNamespace(name, namespace, prefix = `${name}.`) {
  const groups = { [name]: typesOf(namespace) };
  for (const [key, type] of Object.entries(groups[name])) {
    if (type === "function" && /^[A-Z]/.test(key) && namespace[key].prototype) groups[prefix + key] = await ofClass(namespace[key]);
    else if (type === "object" && key !== "process" && namespace[key] !== namespace) groups[prefix + key] = { "(tag)": tagOf(namespace[key]), ...typesOf(namespace[key]) };
  }
  return groups;
}
