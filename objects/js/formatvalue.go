package js

import (
	_ "embed"
	"encoding/json"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

//go:embed formatvalue.js
var formatValueSource string

// formatTimeout limits the conversion of one value.
const formatTimeout = 10 * time.Second

// FormatValue converts a stored value to JSON of at most limit bytes, with objects nested at most depth deep.
// A value that JSON lacks becomes an object with the property "$type", such as {"$type":"Set","values":[1]}. An
// object that occurs twice is repeated, unless it contains itself. FormatValue returns nil if the value is invalid
// or exceeds a limit; tooLarge reports that the limit is its size. No code of a script runs.
func (rt *Runtime) FormatValue(stored []byte, limit, depth int) (value json.RawMessage, tooLarge bool) {
	deadline := time.Now().Add(formatTimeout)
	vm, err := engine.New(engine.Config{
		MemoryLimit: rt.cfg.MemoryBytes, Scheduler: rt.scheduler, Interrupt: func() bool { return time.Now().After(deadline) },
	})
	if err != nil {
		return nil, false
	}
	defer vm.Close() // frees the values too
	format, err := vm.Eval("formatvalue.js", formatValueSource)
	if err != nil {
		return nil, false
	}
	decoded, err := vm.Decode(stored)
	if err != nil {
		return nil, false
	}
	result, err := format.Call(engine.Undefined(), decoded, engine.Number(float64(limit)), engine.Number(float64(depth)))
	if err != nil {
		return nil, false
	}
	if text := result.Text(); !result.IsNullish() && len(text) <= limit {
		return json.RawMessage(text), false
	}
	return nil, true
}
