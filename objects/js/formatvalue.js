// Converts a value to JSON for the object inspector; see Runtime.FormatValue. The result is null if
// the JSON has more than limit characters.
(root, limit, maxDepth) => {
	const parents = new Set();
	const digits = [];
	const hex = (bytes) => Array.from(bytes, (byte) => (digits[byte] ??= byte.toString(16).padStart(2, "0"))).join("");
	const mapValues = (entries) => Object.fromEntries(entries.map(([key, value]) => [charge(key), convert(value)]));
	// A lower bound on the size of the JSON, which ends the expansion of shared objects early.
	let size = 0;
	const charge = (text) => {
		if ((size += text.length + 1) > limit) throw new RangeError("too large");
		return text;
	};

	function convert(v) {
		charge(typeof v === "string" ? v : "");
		if (v === undefined) return { $type: charge("undefined") };
		if (typeof v === "number" && !Number.isFinite(v)) return { $type: "Number", value: String(v) };
		if (typeof v === "bigint") {
			const magnitude = (v < 0n ? -v : v).toString(16); // decimal digits take quadratic time
			return { $type: "BigInt", value: charge(magnitude.length > 2048 ? `${v < 0n ? "-" : ""}0x${magnitude}` : String(v)) };
		}
		if (typeof v !== "object" || v === null) return v;
		if (parents.has(v)) return { $type: charge("Circular") };
		if (parents.size === maxDepth) throw new RangeError("too deep");
		parents.add(v);
		const converted = convertObject(v);
		parents.delete(v);
		return converted;
	}

	function convertObject(v) {
		if (Object.getPrototypeOf(v) === Object.prototype) return mapValues(Object.entries(v));
		const $type = Object.getPrototypeOf(v).constructor.name;
		if (Array.isArray(v)) {
			const keys = Object.keys(v);
			if (keys.length === v.length && (keys.length === 0 || keys.at(-1) === String(v.length - 1))) return Array.from(v, convert);
			return { $type, length: v.length, properties: mapValues(Object.entries(v)) };
		}
		charge($type);
		if (v instanceof Date) return { $type, value: v.toJSON() };
		if (v instanceof RegExp) return { $type, source: charge(v.source), flags: v.flags };
		if (v instanceof Map) return { $type, entries: Array.from(v, (entry) => entry.map(convert)) };
		if (v instanceof Set) return { $type, values: Array.from(v, convert) };
		if (v instanceof ArrayBuffer) return { $type, hex: hex(charge(new Uint8Array(v))) };
		if (ArrayBuffer.isView(v)) return { $type, byteOffset: v.byteOffset, byteLength: v.byteLength, buffer: convert(v.buffer) };
		if (v instanceof Error) {
			const fields = ["message", "stack", "cause"].filter((name) => Object.hasOwn(v, name));
			return { $type, ...mapValues(fields.map((name) => [name, v[name]])) };
		}
		return { $type: "Object", value: convert(v.valueOf()) };
	}

	try {
		return JSON.stringify(convert(root));
	} catch (error) {
		if (size > limit) return null;
		throw error;
	}
}
