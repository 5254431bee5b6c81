// node:util/types.
import { defineUnavailable } from "holdfast:node";

const tagOf = (value) => Object.prototype.toString.call(value).slice(8, -1);
const tagged = (...tags) => (value) => Object(value) === value && tags.includes(tagOf(value));

for (const name of [
	"ArrayBuffer", "BigInt64Array", "BigUint64Array", "CryptoKey", "DataView", "Date", "Float16Array", "Float32Array", "Float64Array", "Int16Array", "Int32Array",
	"Int8Array", "KeyObject", "Map", "Promise", "RegExp", "Set", "SharedArrayBuffer", "Uint16Array", "Uint32Array", "Uint8Array",
	"Uint8ClampedArray", "WeakMap", "WeakSet",
]) exports[`is${name}`] = tagged(name);

const boxes = ["BigInt", "Boolean", "Number", "String", "Symbol"];
for (const name of [...boxes, "Arguments", "Generator"]) exports[`is${name}Object`] = tagged(name);

Object.assign(exports, {
	isAnyArrayBuffer: tagged("ArrayBuffer", "SharedArrayBuffer"),
	isArrayBufferView: ArrayBuffer.isView,
	isAsyncFunction: tagged("AsyncFunction", "AsyncGeneratorFunction"),
	isBoxedPrimitive: tagged(...boxes),
	isGeneratorFunction: tagged("GeneratorFunction", "AsyncGeneratorFunction"),
	isMapIterator: tagged("Map Iterator"),
	isModuleNamespaceObject: tagged("Module"),
	isExternal: () => false,
	isNativeError: tagged("Error"),
	isSetIterator: tagged("Set Iterator"),
	isTypedArray: (value) => ArrayBuffer.isView(value) && !(value instanceof DataView),
});
defineUnavailable(exports, "util.types", "isProxy");
