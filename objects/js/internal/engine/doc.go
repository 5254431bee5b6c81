// Package engine runs JavaScript. It wraps modernc.org/libquickjs, a translation of QuickJS to Go,
// and provides values, functions, promises, modules, serialization and resource limits. It is
// independent of durable objects and of the web API.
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
// DESIGN.md explains the design and specifies the serialization format.
package engine
