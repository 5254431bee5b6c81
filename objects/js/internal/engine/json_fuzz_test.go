package engine

import (
	"strings"
	"testing"

	lib "modernc.org/libquickjs"
)

// differJSON returns how the fast paths differ from QuickJS on a text, or "". An extra argument that the
// language ignores selects QuickJS's functions: an undefined reviver, or a replacer that is false.
const differJSON = `(text, indent) => {
	const attempt = f => { try { return f() } catch (e) { return e.name + ': ' + e.message } }
	const overflow = 'InternalError: stack overflow' // the fast paths need less stack
	const isObject = v => typeof v === 'object' && v !== null
	const equal = (...first) => {
		const pairs = [first]
		for (const [a, b] of pairs) {
			if (!isObject(a) || !isObject(b)) {
				if (Object.is(a, b)) continue
				return false
			}
			const keys = Reflect.ownKeys(a), others = Reflect.ownKeys(b)
			if (Object.getPrototypeOf(a) !== Object.getPrototypeOf(b) || keys.length !== others.length) return false
			for (const [i, key] of keys.entries()) {
				const p = Object.getOwnPropertyDescriptor(a, key), q = Object.getOwnPropertyDescriptor(b, others[i])
				if (key !== others[i] || ['writable', 'enumerable', 'configurable'].some(flag => p[flag] !== q[flag])) return false
				pairs.push([p.value, q.value])
			}
		}
		return true
	}
	// Changes every second object, which must not affect those that share its shape.
	const change = root => {
		const objects = [root].filter(isObject)
		for (const v of objects) objects.push(...Object.values(v).filter(isObject))
		objects.forEach((v, i) => {
			if (i % 2 === 1) return
			if (Array.isArray(v)) v.push(i)
			else delete v[Object.keys(v)[0]], v['added' + i] = 1
		})
	}
	// QuickJS stores a string in Latin-1 or in UTF-16, and the fast paths have code for each.
	for (const input of [text, '["Ω",' + text + ']']) {
		const ours = attempt(() => JSON.parse(input)), theirs = attempt(() => JSON.parse(input, undefined))
		if (theirs === overflow) continue
		for (const when of ['', ' after a change']) {
			if (!equal(ours, theirs)) return 'parse of ' + input + ' differs' + when
			for (const value of [ours, input]) {
				const got = attempt(() => JSON.stringify(value, null, indent)), want = attempt(() => JSON.stringify(value, false, indent))
				if (got !== want && want !== overflow) return 'stringify' + when + ' gives ' + got + ', want ' + want
			}
			change(ours), change(theirs)
		}
	}
	return ''
}`

// The fast paths of JSON.parse and JSON.stringify agree with QuickJS, and parsing leaks no object.
func FuzzJSON(f *testing.F) {
	for _, text := range []string{
		`[null,true,false,0,-0,1e21,1.5e-7,2147483648,123456789012,1e999]`,
		`[{"a":1,"b":[2]},{"a":3,"b":[]},{"a":4},{"a":5,"b":6,"c":7},{"a":{"a":8,"c":9},"b":{}}]`,
		`[{"a":1,"a":2},{"a":3,"a":4},{"1":1,"b":2,"0":3},{"1":4,"b":5,"0":6},{"":1},{"":2}]`,
		`[{"__proto__":{"x":1}},{"__proto__":null},{"toJSON":1},{"length":1}]`,
		`{"ü":"\u00fc\n\"\\\/","Ω":"\ud83d\ude00\ud83d","\u0061":"😀"}`,
		"\"\xed\xa0\xbd\"", // a lone surrogate
		`[{"a":[1,"text"]},{"a":[1,"text"],}]`,
		strings.Repeat(`[{"a":`, maxJSONDepth/2) + "1" + strings.Repeat("}]", maxJSONDepth/2),
	} {
		f.Add(text, "")
		f.Add(text, "\tü")
	}
	f.Fuzz(func(t *testing.T, text, indent string) {
		vm := newVM(t, Config{MemoryLimit: 256 << 20})
		input := vm.String(text)
		before := liveObjects(vm)
		vm.Turn(func() {
			if v, ok := vm.parse(input); ok {
				v.Free()
			}
		})
		if after := liveObjects(vm); after != before {
			t.Errorf("the VM has %d objects after parsing, want %d", after, before)
		}
		difference, err := eval(t, vm, differJSON).Call(Value{}, input, vm.String(indent))
		if err != nil || difference.Text() != "" {
			t.Fatal(difference.Text(), err)
		}
		vm.CollectGarbage() // follows every reference that the parser has written
	})
}

func liveObjects(vm *VM) int64 {
	vm.CollectGarbage()
	lib.XJS_ComputeMemoryUsage(vm.c.tls, vm.c.runtime, vm.c.scratch)
	return (*lib.TJSMemoryUsage)(pointer(vm.c.scratch)).Fobj_count
}
