package engine

import "testing"

// compareJSON checks the fast paths against QuickJS's own JSON functions. It forces the use of
// those functions by passing a replacer or reviver that changes nothing.
const compareJSON = `(function () {
	let seed = 42
	const random = n => (seed = (seed * 1103515245 + 12345) % 2147483648) % n
	const texts = ['', 'a', 'plain text', 'ü', 'Ω', '😀', '\ud83d', '\ude00x', '"\\/\b\f\n\r\t\x00\x1f\x7f\u2028', '12', '__proto__', 'toString', 'x'.repeat(50)]
	const numbers = [0, -0, 1, -1, 1e21, 1e20, 123456789012345680000, 1e-6, 1e-7, 1.5, 0.1 + 0.2, 5e-324,
		1.7976931348623157e308, 2 ** 31, -(2 ** 31), 2 ** 53, NaN, Infinity]
	function value(depth) {
		switch (random(depth > 4 ? 6 : 10)) {
		case 0: return null
		case 1: return random(2) === 0
		case 2: return numbers[random(numbers.length)]
		case 3: return (random(2000000) - 1000000) / [1, 10, 1000, 7][random(4)]
		case 4: return texts[random(texts.length)]
		case 5: return undefined
		case 6: return Array.from({length: random(6)}, () => value(depth + 1))
		case 7: return Array.from({length: random(6)}, (_, i) => ({id: i, name: value(9), [texts[random(texts.length)]]: value(depth + 2)}))
		}
		const o = {}
		for (let n = random(6); n > 0; n--) o[texts[random(texts.length)] + random(3)] = value(depth + 1)
		return o
	}
	const wrong = []
	const attempt = f => { try { return f() } catch (e) { return e.name + ': ' + e.message } }
	const same = (v, indent) => {
		const ours = attempt(() => JSON.stringify(v, null, indent)), theirs = attempt(() => JSON.stringify(v, (k, v) => v, indent))
		if (ours !== theirs) wrong.push('stringify ' + ours + ' is not ' + theirs)
		return ours
	}
	const read = s => {
		const ours = attempt(() => JSON.stringify(JSON.parse(s), (k, v) => Object.is(v, -0) ? '-0' : v))
		const theirs = attempt(() => JSON.stringify(JSON.parse(s, (k, v) => v), (k, v) => Object.is(v, -0) ? '-0' : v))
		if (ours !== theirs) wrong.push('parse ' + s + ' gives ' + ours + ', not ' + theirs)
	}
	for (let i = 0; i < 500; i++) {
		const s = same(value(0), [undefined, 2, '\t', 'ü', 20, 'Ω', ''][random(7)])
		if (s === undefined) continue
		read(s)
		const at = random(s.length + 1) // corrupt the text at a random position
		read(s.slice(0, at) + ['', ',', '}', '"', '\\', '\n', '0', '\\u12', ' '][random(9)] + s.slice(at + random(2)))
	}
	const cycle = {}; cycle.c = cycle
	class P { a = 1; get b() { return 2 } toJSON() { return {p: this.a} } }
	for (const v of [cycle, new P, [new P], new Date(0), {d: new Date(0)}, [,1,,],
		{2: 'b', 1: 'a', c: 0}, {get g() { return 1 }}, Object(1), Object('s'), new Map([[1, 2]]),
		{f() {}, u: undefined, s: Symbol()}, [() => 1], 1n, new Proxy({a: 1}, {}), new Error('e'), new Uint8Array(2),
		Object.create({toJSON: () => 7}), Object.create(null), undefined, function () {}]) same(v), same(v, 2)
	for (const s of ['', ' ', '01', '-', '-01', '1.', '.1', '1e', '1e5', '-0', '-0.0', '1E+2', '1e999', '[1,]', '[,1]', '{"a":1,}', '{"a":1,"a":2}', '{"__proto__":{"x":1}}', '{a:1}',
		'"\\u0041\\u20ac"', '"\\ud83d\\ude00"', '"\\x41"', '"\t"', 'nul', 'nulll', 'true false', '\ufeff1', '\u00a01', '[[[[]]]]', '['.repeat(600) + ']'.repeat(600), '{"1":1,"b":2,"0":3}',
		'[{"a":1,"b":2},{"a":1},{"a":1,"b":2,"c":3},{"a":1,"c":2},{"b":1}]', '"Ω\\n"', '{"Ω":"ü"}', '1'.repeat(400), '123456789012', '0.1e-400']) read(s)
	Object.prototype.toJSON = function () { return 'patched' }
	same({a: [1]}); same([{}])
	delete Object.prototype.toJSON
	const copy = JSON.parse('[{"a":1,"b":2},{"a":3,"b":4}]')
	copy[0].c = 5; delete copy[1].a; copy[1].a = 6
	if (JSON.stringify(copy) !== '[{"a":1,"b":2,"c":5},{"b":4,"a":6}]') wrong.push('objects share more than their shape: ' + JSON.stringify(copy))
	return wrong.slice(0, 20).join('\n')
})()`

func TestJSON(t *testing.T) {
	vm := newVM(t, Config{})
	if wrong := eval(t, vm, compareJSON).Text(); wrong != "" {
		t.Error(wrong)
	}
	vm.CollectGarbage()
	if v := eval(t, vm, "JSON.stringify.name + JSON.parse.length + JSON.stringify.length"); v.Text() != "stringify23" {
		t.Error(v.Text())
	}
}
