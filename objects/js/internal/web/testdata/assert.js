// The test runner and assertions for the files in suites/.

const tests = new Map();
const test = (name, body) => tests.set(name, body);

// idle resolves after all pending microtasks have run.
const idle = () => new Promise((resolve) => setTimeout(resolve));

function equal(got, want) {
	const format = (value) => JSON.stringify(value, (_, v) => (v === undefined ? '<undefined>' : ArrayBuffer.isView(v) ? [...v] : v));
	if (format(got) !== format(want)) throw new Error(`got ${format(got)}, want ${format(want)}`);
}

// fails checks that a promise or a function fails with want: a value, or the name of an error.
async function fails(operation, want) {
	try {
		await (typeof operation === 'function' ? operation() : operation);
	} catch (error) {
		equal(error?.name ?? error, want);
		return;
	}
	throw new Error(`${operation} succeeded, want ${want}`);
}
