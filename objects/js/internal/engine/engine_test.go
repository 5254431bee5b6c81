package engine

import (
	"errors"
	"math"
	"math/big"
	"runtime"
	"strings"
	"testing"
)

func newVM(tb testing.TB, config Config) *VM {
	tb.Helper()
	vm, err := New(config)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(vm.Close)
	return vm
}

func eval(tb testing.TB, vm *VM, source string) Value {
	tb.Helper()
	v, err := vm.Eval("test.js", source)
	if err != nil {
		tb.Fatalf("Eval(%s): %v", source, err)
	}
	return v
}

func TestValues(t *testing.T) {
	vm := newVM(t, Config{})
	for source, want := range map[string]string{
		"1+1": "2", "-0": "0", "1e21": "1e+21", "1.5e-7": "1.5e-7", "123456789.125": "123456789.125", "NaN": "NaN", "-1/0": "-Infinity",
		"'a' + 'ü' + '\\u20ac'": "aü€", "'\\ud83d\\ude00'": "😀", "'\\ud83d'": "\xed\xa0\xbd", "true": "true", "null": "null",
		"undefined": "undefined", "2n**70n": "1180591620717411303424", "-5n": "-5", "({})": "",
	} {
		v := eval(t, vm, source)
		if got := v.Text(); got != want {
			t.Errorf("Text(%s) = %q, want %q", source, got, want)
		}
		v.Free()
	}
	for _, s := range []string{"", "abc", "aü€😀", "\xed\xa0\xbd", "a\x00b", strings.Repeat("ä", 5000)} {
		v := vm.String(s)
		if got := v.Text(); got != s {
			t.Errorf("String(%q) round-trips to %q", s, got)
		}
		v.Free()
	}
	v := vm.String("a\xff\xc3b")
	if got := v.Text(); got != "a��b" {
		t.Errorf("invalid UTF-8 became %q", got)
	}
	for _, f := range []float64{0, math.Copysign(0, -1), 1, -1, 1.5, math.MaxInt32, math.MinInt32, 1 << 40, math.Inf(1)} {
		if got := Number(f).Float(); math.Float64bits(got) != math.Float64bits(f) {
			t.Errorf("Number(%v) = %v", f, got)
		}
	}
	if !(Value{}).IsUndefined() || eval(t, vm, "undefined") != (Value{vm: vm}) {
		t.Error("the zero Value is not undefined")
	}
}

func TestBigInt(t *testing.T) {
	vm := newVM(t, Config{})
	text := eval(t, vm, "x => x.toString(16)")
	for _, bits := range []uint{0, 1, 30, 31, 32, 33, 62, 63, 64, 65, 95, 96, 97, 1000} {
		for _, delta := range []int64{-1, 0, 1} {
			for _, sign := range []int64{-1, 1} {
				i := new(big.Int).Lsh(big.NewInt(1), bits)
				i.Add(i, big.NewInt(delta)).Mul(i, big.NewInt(sign))
				v := vm.BigInt(i)
				s, err := text.Call(Value{}, v)
				if err != nil || s.Text() != i.Text(16) || v.BigInt().Cmp(i) != 0 {
					t.Errorf("%x became %s and %x (%v)", i, s.Text(), v.BigInt(), err)
				}
				same := eval(t, vm, "(x, s) => x === BigInt(s)")
				if yes, err := same.Call(Value{}, v, vm.String(i.String())); err != nil || !yes.Truthy() {
					t.Errorf("%x differs from the same BigInt created in JavaScript: %v", i, err)
				}
			}
		}
	}
}

func TestHostFunctions(t *testing.T) {
	vm := newVM(t, Config{})
	global := vm.Global()
	global.Set("add", vm.Function("add", 2, func(_ Value, args []Value) (Value, error) {
		return Number(args[0].Float() + args[1].Float()), nil
	}))
	global.Set("apply", vm.Function("apply", 1, func(this Value, args []Value) (Value, error) {
		return args[0].Call(this, args[1:]...)
	}))
	global.Set("fail", vm.Function("fail", 0, func(_ Value, args []Value) (Value, error) {
		return Value{}, TypeError("no %d", len(args))
	}))
	v := eval(t, vm, `apply((a, b) => apply(add, a, b) + 1, 2, 3) + add.name + add.length + typeof add`)
	if got := v.Text(); got != "6add2function" {
		t.Errorf("got %q", got)
	}
	if v := eval(t, vm, "try { fail(1, 2) } catch (e) { e instanceof TypeError && e.message }"); v.Text() != "no 2" {
		t.Errorf("thrown: %q", v.Text())
	}
	_, err := vm.Eval("x.js", "function f() { fail() }\nf()")
	var e *Exception
	if !errors.As(err, &e) || e.Name != "TypeError" || e.Message != "no 0" || !strings.Contains(e.Stack, "x.js:1") {
		t.Errorf("error %#v", err)
	}
	// A thrown object keeps its identity when it passes through Go.
	global.Set("thrower", eval(t, vm, "globalThis.thing = {}; () => { throw thing }"))
	if v := eval(t, vm, "try { apply(thrower) } catch (e) { e === thing }"); !v.Truthy() {
		t.Error("the thrown object lost its identity")
	}
	// Unreachable functions release their table entries.
	eval(t, vm, "apply = add = fail = 1")
	if free := len(vm.hosts.free); free != 3 {
		t.Errorf("%d entries were released, want 3", free)
	}
}

func TestInterrupt(t *testing.T) {
	polls := 0
	vm := newVM(t, Config{Interrupt: func() bool { polls++; return polls > 3 }})
	for _, source := range []string{
		"for (;;) ;",
		"try { for (;;) ; } finally { for (;;) ; }",
		"for (;;) new Promise(() => { for (;;) ; })",
		"for (;;) (async () => { for (;;) ; })()",
		"[1, 2].forEach(function f(n) { if (n < 50) [n + 1, n + 1].forEach(f) })",
		"/(a*)*b/.test('a'.repeat(40))",
	} {
		polls = 0
		if _, err := vm.Eval("loop.js", source); !errors.Is(err, ErrInterrupted) {
			t.Errorf("Eval(%s): %v", source, err)
		}
	}
	polls = 0
	eval(t, vm, "Promise.resolve().then(function f() { return Promise.resolve().then(f) })")
	if err := vm.Drain(); !errors.Is(err, ErrInterrupted) || vm.HasJobs() {
		t.Errorf("Drain of endless microtasks = %v, HasJobs = %v", err, vm.HasJobs())
	}
	polls = -1000
	if v := eval(t, vm, "1+1"); v.Int() != 2 {
		t.Error("the VM is unusable after an interrupt")
	}
}

func TestUnwinding(t *testing.T) {
	vm := newVM(t, Config{})
	mode := ""
	vm.Global().Set("leave", vm.Function("leave", 0, func(Value, []Value) (Value, error) {
		switch mode {
		case "exit":
			runtime.Goexit()
		case "panic":
			panic("out")
		case "abort":
			return Value{}, Abort(errors.ErrUnsupported)
		}
		return Value{}, nil
	}))
	vm.Global().Set("call", vm.Function("call", 0, func(_ Value, args []Value) (Value, error) { return args[0].Call(Value{}) }))
	script := `globalThis.seen = 0; let n = 0; const inc = () => ++n;
		(() => { try { call(() => { try { leave() } catch { seen++ } finally { seen++ } }); seen++ } catch { seen++ } })(); inc()`
	script = "{" + script + "}"
	for _, mode = range []string{"exit", "panic", "abort"} {
		done := make(chan any, 1)
		go func() {
			var err error
			defer func() { done <- errors.Join(err, asError(recover())) }()
			_, err = vm.Eval("unwind.js", script)
		}()
		err, _ := (<-done).(error)
		if want := map[string]string{"exit": "", "panic": "out", "abort": errors.ErrUnsupported.Error()}[mode]; err == nil && want != "" || err != nil && err.Error() != want {
			t.Errorf("%s: %v, want %q", mode, err, want)
		}
		if v := eval(t, vm, "seen"); v.Int() != 0 {
			t.Errorf("%s: %d statements ran after termination", mode, v.Int())
		}
		if vm.Err() != nil {
			t.Fatalf("%s: %v", mode, vm.Err())
		}
	}
	mode = ""
	if v := eval(t, vm, script); v.Int() != 1 {
		t.Errorf("afterwards the script returned %s", v.Text())
	}
}

func asError(cause any) error {
	if cause == nil {
		return nil
	}
	return errors.New(cause.(string))
}

func TestMemoryAndStack(t *testing.T) {
	vm := newVM(t, Config{MemoryLimit: 2 << 20})
	if _, err := vm.Eval("deep.js", "(function f() { return f() + 1 })()"); err == nil || !strings.Contains(err.Error(), "stack") {
		t.Errorf("endless recursion: %v", err)
	}
	if vm.Err() != nil {
		t.Fatal(vm.Err())
	}
	_, err := vm.Eval("large.js", "const all = []; for (;;) all.push('x'.repeat(1000) + all.length)")
	if !errors.Is(err, ErrMemory) || !errors.Is(vm.Err(), ErrMemory) {
		t.Errorf("endless allocation: %v, Err() = %v", err, vm.Err())
	}
	if got := vm.Memory(); got > 2<<20 || got < 1<<20 {
		t.Errorf("Memory() = %d", got)
	}
}

func TestPromises(t *testing.T) {
	var unhandled []string
	vm := newVM(t, Config{Unhandled: func(reason Value) { unhandled = append(unhandled, reason.Text()) }})
	promise, resolver := vm.Promise()
	vm.Global().Set("p", promise.Dup())
	result := eval(t, vm, "(async () => (await p) * 2)()")
	if state, _ := result.State(); state != Pending {
		t.Errorf("state %v, want Pending", state)
	}
	resolver.Resolve(Number(21))
	if err := vm.Drain(); err != nil {
		t.Fatal(err)
	}
	if state, v := result.State(); state != Fulfilled || v.Int() != 42 {
		t.Errorf("state %v %v", state, v.Text())
	}
	eval(t, vm, "Promise.reject('lost'); const late = Promise.reject('late'); Promise.resolve().then(() => late.catch(() => {})); 0")
	if err := vm.Drain(); err != nil || len(unhandled) != 1 || unhandled[0] != "lost" {
		t.Errorf("Drain: %v, unhandled %q", err, unhandled)
	}
}

func TestModules(t *testing.T) {
	code := map[string]CompiledModule{}
	for name, source := range map[string]string{
		"main.js":  "import { x, more } from './lib.js'; import { host } from 'host:it'; export const sum = x + more(host); export default import.meta.url;",
		"./lib.js": "export let x = 1; export const more = (a) => a + 1; await null;",
		"bad.js":   "export const a = 1;\nlet let = 3;",
	} {
		c, err := Compile(name, source)
		if name == "bad.js" {
			if e := (*Exception)(nil); !errors.As(err, &e) || e.Name != "SyntaxError" || !strings.Contains(e.Stack, "bad.js:2") {
				t.Errorf("Compile(%s): %#v", name, err)
			}
			continue
		}
		if err != nil {
			t.Fatalf("Compile(%s): %v", name, err)
		}
		code[name] = c
	}
	vm := newVM(t, Config{Import: func(_, specifier string) (CompiledModule, error) {
		if c, ok := code[specifier]; ok {
			return c, nil
		}
		return CompiledModule{}, TypeError("no %s", specifier)
	}})
	if err := vm.Provide("host:it", map[string]Value{"host": Number(40)}); err != nil {
		t.Fatal(err)
	}
	namespace, done, err := vm.Load(code["main.js"])
	if err != nil {
		t.Fatal(err)
	}
	if err := vm.Drain(); err != nil {
		t.Fatal(err)
	}
	if state, reason := done.State(); state != Fulfilled {
		t.Fatalf("loading: %v %v", state, reason.Text())
	}
	if sum, err := namespace.Get("sum"); err != nil || sum.Int() != 42 {
		t.Errorf("sum = %v, %v", sum.Text(), err)
	}
	if url, err := namespace.Get("default"); err != nil || url.Text() != "main.js" {
		t.Errorf("import.meta.url = %q, %v", url.Text(), err)
	}
	missing, err := Compile("missing.js", "import 'nowhere'")
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := vm.Load(missing); err == nil || !strings.Contains(err.Error(), "no nowhere") {
		t.Errorf("import of a missing module: %v", err)
	}
}

func TestBytes(t *testing.T) {
	vm := newVM(t, Config{})
	f := eval(t, vm, "b => new Uint8Array(b).reduce((a, b) => a + b, 0) + (b instanceof ArrayBuffer ? 1000 : 0)")
	for _, b := range [][]byte{nil, {1, 2, 3}, make([]byte, 10_000)} {
		v := vm.Bytes(b)
		sum, err := f.Call(Value{}, v)
		data, ok := v.Data()
		if err != nil || !ok || len(data) != len(b) || len(b) == 3 && sum.Int() != 1006 {
			t.Errorf("%d bytes: sum %s, %d back, %v", len(b), sum.Text(), len(data), err)
		}
		v.Free()
	}
	for source, want := range map[string]string{
		"new Uint8Array([1,2,3,4]).subarray(1, 3)": "\x02\x03", "new DataView(new Uint8Array([1,2,3,4]).buffer, 2)": "\x03\x04",
		"new Uint16Array([258])": "\x02\x01", "const b = new Uint8Array([1,2,3]).buffer; b.transfer(); b": "",
	} {
		if data, ok := eval(t, vm, source).Data(); !ok || string(data) != want {
			t.Errorf("Data(%s) = %q, %v", source, data, ok)
		}
	}
	v := vm.Bytes([]byte("abc"))
	transfer := eval(t, vm, "b => b.transfer(5)")
	if moved, err := transfer.Call(Value{}, v); err != nil {
		t.Error(err)
	} else if data, _ := moved.Data(); string(data) != "abc\x00\x00" {
		t.Errorf("transferred: %q", data)
	}
	if _, ok := eval(t, vm, "({})").Data(); ok {
		t.Error("Data accepted a plain object")
	}
}

// Reference cycles are collected before the heap reaches its limit.
func TestGarbageNearLimit(t *testing.T) {
	vm := newVM(t, Config{MemoryLimit: 8 << 20})
	eval(t, vm, "globalThis.kept = Array.from({length: 11}, (_, i) => 'x'.repeat(500000) + i); kept.forEach(s => s.charCodeAt(0)); 0")
	vm.CollectGarbage()
	eval(t, vm, "for (let i = 0; i < 30000; i++) { const a = {}, b = {a}; a.b = b }")
	if err := vm.Err(); err != nil {
		t.Errorf("with %d bytes in use: %v", vm.Memory(), err)
	}
}

// A panic in QuickJS breaks only the VM, even inside a host function.
func TestPanicBreaksOnlyTheVM(t *testing.T) {
	for _, nested := range []bool{false, true} {
		vm := newVM(t, Config{})
		fail := func() { vm.run(func() { panic("the engine fails") }) }
		if nested {
			vm.Global().Set("host", vm.Function("host", 0, func(Value, []Value) (Value, error) { fail(); return Value{}, nil }))
			if _, err := vm.Eval("broken.js", "try { host() } finally { host() }"); !errors.Is(err, ErrBroken) {
				t.Errorf("the failing call returned %v", err)
			}
		} else {
			fail()
		}
		if _, err := vm.Eval("later.js", "1"); !errors.Is(err, ErrBroken) || !errors.Is(vm.Err(), ErrBroken) {
			t.Errorf("a later call returned %v, Err() = %v", err, vm.Err())
		}
		if v := vm.String("x"); !v.IsUndefined() {
			t.Error("a broken VM created a value")
		}
		vm.Close()
		if vm.Memory() != 0 {
			t.Errorf("a closed VM has %d bytes", vm.Memory())
		}
	}
}

func TestStackTraces(t *testing.T) {
	vm := newVM(t, Config{})
	for source, want := range map[string]string{
		"function f() { return new TypeError('t') }; f().stack":                                              "TypeError: t\n    at f (test.js:1:37)\n    at <eval> (test.js:1:47)",
		"try { null.x } catch (e) { e.stack.split('\\n')[0] }":                                               "TypeError: cannot read property 'x' of null",
		"const o = {name: 'N', message: 'm'}; Error.captureStackTrace(o); o.stack.slice(0, 9)":               "N: m\n    ",
		"function g(o) { Error.captureStackTrace(o, g); return o.stack }; (function h() { return g({}) })()": "Error\n    at h (test.js:1:83)\n    at <eval> (test.js:1:98)",
		"const e = new Error; e.stack = 'mine'; e.stack + Object.getOwnPropertyNames(e)":                     "minestack",
		"Object.getOwnPropertyNames(new Error('x')) + JSON.stringify(new Error('x'))":                        "message{}",
	} {
		if got := eval(t, vm, "{"+source+"}").Text(); got != want {
			t.Errorf("%s:\n got %q\nwant %q", source, got, want)
		}
	}
}

func TestCaughtErrorNamesCallee(t *testing.T) {
	for call, want := range map[string]string{
		`"é".length + Math.none(Math.abs(1), 2)`: "Math.none is not a function",
		`Math["none"]()`:                        `Math["none"] is not a function`,
		`(0, Math.none)()`:                      "Math.none is not a function",
		`new Math.None()`:                       "Math.None is not a function",
		`Math.none(...[1])`:                     "Math.none is not a function",
		`[1].at(0).none()`:                      "none is not a function",
		`Math.abs(1)()`:                         "(intermediate value) is not a function",
		`[1].map(Math.none)`:                    "the callback of map is not a function",
		`throw new TypeError("not a function")`: "not a function",
	} {
		source := "try {\n" + call + "\n} catch (e) { e.message }"
		vm := newVM(t, Config{Source: func(string) []byte { return []byte(source) }})
		if got := eval(t, vm, source).Text(); got != want {
			t.Errorf("%s: the message is %q, want %q", call, got, want)
		}
	}
}

// installCalleeNames intercepts the definition of an error's properties.
func TestErrorsAreOrdinaryObjects(t *testing.T) {
	const source = `const e = new Error("m"); e.a = 1; e[0] = 2; Object.defineProperty(e, "b", { get: () => 3, enumerable: true });
		Object.preventExtensions(e); JSON.stringify([{ ...e }, Reflect.set(e, "c", 4), Reflect.defineProperty(e, "c", {}), delete e.a, "a" in e])`
	if got, want := eval(t, newVM(t, Config{}), source).Text(), `[{"0":2,"a":1,"b":3},false,false,true,false]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTruthyDoesNotLeak(t *testing.T) {
	vm := newVM(t, Config{})
	before := vm.Memory()
	v := vm.String(strings.Repeat("x", 1<<20))
	if !v.Truthy() {
		t.Error("a non-empty string is falsy")
	}
	v.Free()
	if leaked := vm.Memory() - before; leaked >= 1<<20 {
		t.Errorf("%d bytes leaked", leaked)
	}
}

// A small value that repeats one string has a huge JSON text, which must not be built in the Go heap.
func TestStringifyRespectsMemoryLimit(t *testing.T) {
	vm := newVM(t, Config{MemoryLimit: 1 << 20})
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := vm.Eval("large.js", "JSON.stringify(Array.from({length: 500}).fill('x'.repeat(1e5)))")
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, ErrMemory) || allocated > 20<<20 {
		t.Errorf("stringify = %v after allocating %d MiB in Go, want ErrMemory near the limit of 1 MiB", err, allocated>>20)
	}
}
