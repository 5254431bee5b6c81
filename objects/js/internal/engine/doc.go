// Package engine runs JavaScript: a thin wrapper of modernc.org/libquickjs, which is QuickJS translated to Go. It knows
// heaps, values, functions, promises, modules and bytes, and nothing of objects, networks or the web's API.
//
//	vm, err := engine.New(engine.Config{})
//	if err != nil {
//		return err
//	}
//	defer vm.Close()
//	vm.Global().Set("double", vm.Function("double", 1, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
//		return engine.Number(2 * args[0].Float()), nil
//	}))
//	v, err := vm.Eval("main.js", "double(21)") // v.Int() == 42
//
// DESIGN.md says why it is built as it is.
package engine
