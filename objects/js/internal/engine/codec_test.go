package engine

import (
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// describe formats everything that a clone must preserve, including object identity.
const describe = `(function describe(v, seen = new Map()) {
	if (typeof v === 'bigint') return v + 'n'
	if (typeof v === 'string') return JSON.stringify(v)
	if (Object.is(v, -0)) return '-0'
	if (typeof v !== 'object' || v === null) return String(v)
	if (seen.has(v)) return '#' + seen.get(v)
	seen.set(v, seen.size)
	const d = x => describe(x, seen)
	let s = Object.prototype.toString.call(v).slice(8, -1)
	if (v instanceof Date) s += v.getTime()
	else if (v instanceof RegExp) s += v
	else if (v instanceof Map) s += [...v].map(([k, w]) => d(k) + '=>' + d(w))
	else if (v instanceof Set) s += [...v].map(d)
	else if (v instanceof ArrayBuffer) s += new Uint8Array(v)
	else if (ArrayBuffer.isView(v)) s += [v.byteOffset, v.byteLength, d(v.buffer)]
	else if (v instanceof Error) return s + [v.name, v.message, v.stack, 'cause' in v && d(v.cause), Object.getPrototypeOf(v).name]
	else if (/Number|String|Boolean|BigInt/.test(s)) s += d(v.valueOf())
	if (Array.isArray(v)) s += v.length
	return s + '{' + (ArrayBuffer.isView(v) || v instanceof String ? '' : Object.keys(v).map(k => k + ':' + d(v[k]))) + '}'
})`

func cloneable() []string {
	return []string{
		"undefined", "null", "true", "false", "0", "-0", "63", "64", "-1", "2**31-1", "-(2**31)", "2**31", "0.1", "NaN", "Infinity",
		"0n", "-1n", "2n**31n", "-(2n**64n)", "2n**200n+7n",
		"''", "'abc'", "'ü'.repeat(70)", "'€😀'", "'\\ud83d'", "'a'+'b'.repeat(5000)+'€'.repeat(5000)+'c'", "'\\0'",
		"[]", "[1,[2,[3]]]", "[,1,,2,,]", "new Array(5)", "new Array(4294967295)", "Object.assign([1,2],{x:1})",
		"({})", "({b:1,a:2,7:3,1:4,'ü':5,'€':6,'':7})", "[{a:1,b:2},{a:3,b:'x'},{b:1,a:2},{a:1}]", "Object.create(null)",
		"Object.create({inherited:1},{hidden:{value:1},seen:{value:2,enumerable:true}})", "({[Symbol('x')]:1,y:2})",
		"class P { #x = 1; y = 2; m() {} }; new P", "({__proto__:{a:1},['__proto__']:2,b:3})",
		"new Date(1234567890123)", "new Date(NaN)", "/a(b)[/]\\n/dgimsuy", "new RegExp('', 'v')", "/\\u20ac/",
		"new Map([[1,{a:1}],[{b:2},'x'],[NaN,-0]])", "new Set([1,'a',{},[2]])",
		"const m = new Map([[1,1],[2,2]]); m.delete(1); m",
		"new Uint8Array([1,2,3]).buffer", "new ArrayBuffer(0)", "new Uint16Array([1,2,3]).subarray(1)", "new Float64Array([0.5,-0])",
		"new BigInt64Array([1n,-1n])", "new Uint8ClampedArray([300])", "new Float16Array([1.5])", "new DataView(new ArrayBuffer(9), 3, 4)",
		"const b = new ArrayBuffer(8); [new Uint8Array(b, 1), new Int32Array(b), b]",
		"new Error('e')", "new TypeError('t', {cause: new RangeError('r')})", "new (class Mine extends Error { name = 'Mine' })('m')",
		"Object.assign(new Error, {stack: 'own', extra: 1})", "const e = new Error('x'); e.cause = e; e",
		"Object(1)", "Object('s')", "Object(false)", "Object(7n)", "const s = {}; [s, s, {s}]", "const c = {}; c.c = [c]; c",
		"const k = new Map; k.set(k, new Set([k])); k", "(function () { return arguments })(1, 2)",
		"({get a() { return {x: 1} }, b: [1, , 2], c: [{}]})", "const t = {}; ({get a() { return t }, b: t, c: t})",
		"const z = {get a() { delete z.b; z.c = 9; return 1 }, b: 2, c: 3}; z", "const y = [{get a() { y.length = 1; return 1 }}, 2, 3]; y",
		"Array.from({length: 100}, (_, i) => ({id: i, name: 'n' + i, tags: ['a', 'b'], ok: i % 2 == 0}))",
	}
}

func TestClone(t *testing.T) {
	vm := newVM(t, Config{})
	format := eval(t, vm, describe)
	for _, source := range cloneable() {
		// Getters can change the value, so it is described only after they have run.
		v := eval(t, vm, "{"+source+"}")
		clone, err := v.Clone()
		if err != nil {
			t.Errorf("%s: %v", source, err)
			continue
		}
		got, err := format.Call(Value{}, clone)
		if err != nil {
			t.Fatalf("%s: %v", source, err)
		}
		want, err := format.Call(Value{}, v)
		if err != nil {
			t.Fatal(err)
		}
		wanted := want.Text()
		switch { // intended differences between a value and its clone
		case strings.Contains(source, "arguments"):
			wanted = `Object{0:1,1:2}`
		case strings.Contains(source, "Mine"):
			wanted = strings.Replace(wanted, "Mine,", "Error,", 1)
		case strings.Contains(source, "y.length"):
			wanted = `Array3{0:Object{a:1}}`
		}
		if got.Text() != wanted {
			t.Errorf("%s:\n got %.300s\nwant %.300s", source, got.Text(), wanted)
		}
	}
}

func TestCloneErrors(t *testing.T) {
	vm := newVM(t, Config{})
	for source, want := range map[string]string{
		"a => a":             "a => a could not be cloned.",
		"({f() {}})":         "f() {} could not be cloned.",
		"[Symbol('s')]":      "Symbol(s) could not be cloned.",
		"Promise.resolve(1)": "#<Promise> could not be cloned.",
		"new Proxy({}, {})":  "#<Object> could not be cloned.",
		"new WeakMap":        "#<WeakMap> could not be cloned.",
		"globalThis":         "#<Object> could not be cloned.",
		"const b = new ArrayBuffer(1); b.transfer(); b": "An ArrayBuffer is detached and could not be cloned.",
	} {
		_, err := eval(t, vm, "{"+source+"}").Clone()
		if e, ok := errors.AsType[*Error](err); !ok || e.Name != "DataCloneError" || e.Message != want {
			t.Errorf("%s: %v, want %q", source, err, want)
		}
	}
	if _, err := eval(t, vm, "({get a() { throw new TypeError('mine') }})").Clone(); err == nil || !strings.Contains(err.Error(), "mine") {
		t.Errorf("a getter that throws: %v", err)
	}
	if _, err := eval(t, vm, "let deep = []; for (let i = 0; i < 5e3; i++) deep = [deep]; deep").Clone(); err == nil {
		t.Error("Clone of a too deeply nested value succeeded")
	}
	if _, err := eval(t, vm, "const large = 'x'.repeat(1e6); Array(1e3).fill(large)").Encode(EncodeOptions{Limit: 1 << 20}); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a value of 1 GB: %v", err)
	}
	if vm.Err() != nil {
		t.Error(vm.Err())
	}
}

// Stored values must stay readable. The golden file holds the output of format version 1; add a
// line for each new kind of value.
func TestFormatCompatibility(t *testing.T) {
	vm := newVM(t, Config{})
	format := eval(t, vm, describe)
	path := filepath.Join("testdata", "format1.txt")
	if os.Getenv("WRITE_FORMAT") != "" {
		var lines strings.Builder
		for _, source := range cloneable() {
			v := eval(t, vm, "{"+source+"}")
			if b, err := v.Encode(EncodeOptions{}); err == nil && len(b) < 200 {
				got, err := format.Call(Value{}, v)
				if err != nil {
					t.Fatal(err)
				}
				if clone, err := vm.Decode(b); err == nil {
					got, _ = format.Call(Value{}, clone)
				}
				lines.WriteString(hex.EncodeToString(b) + " " + got.Text() + "\n")
			}
		}
		if err := os.WriteFile(path, []byte(lines.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	stored, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(stored)) {
		encoded, want, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		b, err := hex.DecodeString(encoded)
		if err != nil {
			t.Fatal(err)
		}
		v, err := vm.Decode(b)
		if err != nil {
			t.Errorf("%s: %v", want, err)
			continue
		}
		if got, err := format.Call(Value{}, v); err != nil || got.Text() != want {
			t.Errorf("%s is read as %s, want %s (%v)", encoded, got.Text(), want, err)
		}
	}
}

// Decode never panics or breaks the VM, and every value that it accepts can be encoded again.
func FuzzDecode(f *testing.F) {
	vm := newVM(f, Config{MemoryLimit: 64 << 20})
	for _, source := range cloneable() {
		if b, err := eval(f, vm, "{"+source+"}").Encode(EncodeOptions{Stacks: true}); err == nil && len(b) < 10_000 {
			f.Add(b)
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		vm := newVM(t, Config{MemoryLimit: 64 << 20})
		before := vm.Memory()
		v, err := vm.Decode(b)
		if used := vm.Memory() - before; used > int64(len(b))*400+64<<10 {
			t.Errorf("decoding %d bytes allocated %d", len(b), used)
		}
		if err == nil {
			if _, err := v.Encode(EncodeOptions{}); err != nil {
				t.Errorf("Encode after Decode: %v", err)
			}
			v.Free()
		}
		vm.CollectGarbage()
		if v, err := vm.Eval("", "1+1"); err != nil || v.Int() != 2 || vm.Err() != nil {
			t.Errorf("afterwards: %v, %v", err, vm.Err())
		}
	})
}

const records = `Array.from({length: 100}, (_, i) => ({id: i, name: 'name ' + i, score: i * 1.5, active: i % 2 == 0}))`

func BenchmarkCodec(b *testing.B) {
	vm := newVM(b, Config{})
	v := eval(b, vm, records)
	encoded, err := v.Encode(EncodeOptions{})
	if err != nil {
		b.Fatal(err)
	}
	text := eval(b, vm, "globalThis.r = "+records+"; globalThis.s = JSON.stringify(r); s")
	b.Logf("%d bytes, as JSON %d", len(encoded), len(text.Text()))
	b.Run("encode", func(b *testing.B) {
		for b.Loop() {
			if _, err := v.Encode(EncodeOptions{}); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("decode", func(b *testing.B) {
		for b.Loop() {
			v, err := vm.Decode(encoded)
			if err != nil {
				b.Fatal(err)
			}
			v.Free()
		}
	})
	for _, name := range []string{"JSON.stringify(r)", "JSON.parse(s)"} {
		f := eval(b, vm, "() => { "+name+" }")
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := f.Call(Value{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// Corrupt input is rejected or decodes to some value, and the VM stays usable.
func TestDecodeCorruptInput(t *testing.T) {
	vm := newVM(t, Config{MemoryLimit: 64 << 20})
	random := rand.New(rand.NewPCG(1, 2))
	for _, source := range cloneable() {
		whole, err := eval(t, vm, "{"+source+"}").Encode(EncodeOptions{Stacks: true})
		if err != nil || len(whole) > 5000 {
			continue
		}
		for range 60 {
			b := slices.Clone(whole)
			for range 1 + random.IntN(3) {
				switch i := random.IntN(len(b)); random.IntN(4) {
				case 0:
					b[i] = byte(random.IntN(24)) // a different tag
				case 1:
					b[i] = byte(random.IntN(256))
				case 2:
					b = slices.Concat(b[:i], b[random.IntN(len(b)):])
				case 3:
					b = slices.Concat(b[:i], b[random.IntN(i+1):])
				}
				if len(b) == 0 {
					break
				}
			}
			v, err := vm.Decode(b)
			if err == nil {
				if _, err := v.Encode(EncodeOptions{}); err != nil {
					t.Errorf("%s: %x was read and cannot be written: %v", source, b, err)
				}
			}
			v.Free()
			if vm.Err() != nil {
				t.Fatalf("%s: %x: %v", source, b, vm.Err())
			}
		}
		vm.CollectGarbage()
	}
}
