package engine

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"unicode/utf8"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// notAFunction is QuickJS's whole message for a call of anything but a function.
const notAFunction = "not a function"

// unnamedCallee is V8's term for a callee that has no name.
const unnamedCallee = "(intermediate value)"

// Every name that these patterns capture from a source or a native frame is ASCII.
var (
	// nativeFrame matches the name of a built-in function in the first frame.
	nativeFrame = regexp.MustCompile(`^ *at (\w+) \(native\)`)
	// framePosition matches the module, line and column of the first frame.
	framePosition = regexp.MustCompile(`^ *at (?:.* \()?([^\s()]+):(\d+):(\d+)\)?(?:\n|$)`)
	// calleeSuffix matches the end of what precedes a call's arguments, also in esbuild's form (0, a.b).
	calleeSuffix = regexp.MustCompile(`(?:\(0, ?([\w$.]+)\)|([\w$#][\w$#.?]*(?:\[[\w$.'" -]+\])?)) *$`)
)

// installCalleeNames makes the message notAFunction name what was called, as in V8. QuickJS has no hook
// for new errors, but a class can intercept the definition of properties, and every error gets its frames
// as a property before a script sees it.
func (vm *VM) installCalleeNames() error {
	const size = unsafe.Sizeof(lib.TJSClassExoticMethods{})
	methods := vm.heap.alloc(vm.c.tls, int64(size))
	if methods == 0 {
		return ErrMemory
	}
	*(*lib.TJSClassExoticMethods)(pointer(methods)) = lib.TJSClassExoticMethods{Fdefine_own_property: vm.funcPointer(vm.defineErrorProperty)}
	classes := (*lib.TJSRuntime)(pointer(vm.c.runtime)).Fclass_array
	(*lib.TJSClass)(pointer(classes + lib.EJS_CLASS_ERROR*unsafe.Sizeof(lib.TJSClass{}))).Fexotic = methods
	return nil
}

// defineErrorProperty is the QuickJS callback that adds a property to an error.
func (vm *VM) defineErrorProperty(
	tls *libc.TLS, context uintptr, e lib.TJSValue, name lib.TJSAtom, value, getter, setter lib.TJSValue, flags int32,
) int32 {
	if frames := vm.value(value); name == lib.EJS_ATOM_stack && frames.Type() == TypeString {
		vm.nameCallee(vm.value(e), frames)
	}
	return lib.XJS_DefineProperty(tls, context, e, name, value, getter, setter, flags|lib.MJS_PROP_NO_EXOTIC)
}

// nameCallee completes the message of e if it is notAFunction. An exception may be pending, so it
// accesses memory directly, which neither runs JavaScript nor throws.
func (vm *VM) nameCallee(e, frames Value) {
	o := objectOf(e)
	i := slices.IndexFunc(o.properties(), func(p shapeProperty) bool { return p.atom == lib.EJS_ATOM_message && !p.is(lib.MJS_PROP_TMASK) })
	if i < 0 {
		return
	}
	message := vm.value(*o.slot(i))
	if message.kind() != lib.EJS_TAG_STRING || string(message.characters().bytes) != notAFunction {
		return
	}
	text, callee := utf8Of(frames.characters()), unnamedCallee
	thrown := vm.value((*lib.TJSRuntime)(pointer(vm.c.runtime)).Fcurrent_exception)
	if native := nativeFrame.FindStringSubmatch(text); native != nil {
		callee = "the callback of " + native[1]
	} else if !thrown.IsObject() || thrown.bits != e.bits {
		return // a script is constructing an error with this message
	} else if at := framePosition.FindStringSubmatch(text); at != nil {
		line, _ := strconv.Atoi(at[2])
		column, _ := strconv.Atoi(at[3])
		callee = vm.calleeAt(callSite{at[1], line, column})
	}
	if complete, err := vm.stringOf(stringData{bytes: []byte(callee + " is " + notAFunction)}); err == nil {
		*o.slot(i) = complete
		message.Free()
	}
}

// callSite is the position of the parenthesis of a call. Lines and columns count from 1.
type callSite struct {
	module       string
	line, column int
}

// calleeAt returns the expression that is called at a site. It remembers the result, because a search of
// a large module takes milliseconds, and a script may catch the same error in a loop.
func (vm *VM) calleeAt(site callSite) string {
	if callee, ok := vm.callees[site]; ok {
		return callee
	}
	if vm.config.Source == nil {
		return unnamedCallee
	}
	callee := findCallee(vm.config.Source(site.module), site)
	if callee == "" {
		return unnamedCallee
	}
	if vm.callees == nil {
		vm.callees = make(map[callSite]string)
	}
	vm.callees[site] = callee
	return callee
}

// findCallee returns the expression that is called at a site, or "" if the source has no such line.
func findCallee(source []byte, site callSite) string {
	const maxCallee = 200
	for text := range bytes.Lines(source) {
		if site.line--; site.line > 0 {
			continue
		}
		end := 0
		for ; site.column > 1 && end < len(text); site.column-- {
			_, size := utf8.DecodeRune(text[end:])
			end += size
		}
		match := calleeSuffix.FindSubmatch(text[max(0, end-maxCallee):end])
		if match == nil || !bytes.HasPrefix(text[end:], []byte("(")) {
			return unnamedCallee
		}
		return string(match[1]) + string(match[2])
	}
	return ""
}
