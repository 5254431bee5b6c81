package js

import (
	_ "embed"
	"encoding/json"
	"sync"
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
	f := &rt.formatter
	f.mu.Lock()
	defer f.mu.Unlock()
	f.deadline = time.Now().Add(formatTimeout)
	text, err := f.run(rt, stored, limit, depth)
	if err != nil || len(stored)+len(text) > reusedFormatBytes {
		f.closeLocked()
	}
	if err != nil || text == "" || len(text) > limit {
		return nil, err == nil
	}
	return json.RawMessage(text), false
}

// reusedFormatBytes is the size of a value above which its VM is closed, to return its memory.
const reusedFormatBytes = 256 << 10

// formatter is the VM of FormatValue. It is kept, because starting a VM takes milliseconds.
type formatter struct {
	mu       sync.Mutex // guards the following fields
	vm       *engine.VM // nil until it is needed
	format   engine.Value
	deadline time.Time
}

// run returns "" if the value is too large.
func (f *formatter) run(rt *Runtime, stored []byte, limit, depth int) (text string, err error) {
	if f.vm == nil {
		f.vm, err = engine.New(engine.Config{
			MemoryLimit: rt.cfg.MemoryBytes, Scheduler: rt.scheduler, Interrupt: func() bool { return time.Now().After(f.deadline) },
		})
		if err == nil {
			f.format, err = f.vm.Eval("formatvalue.js", formatValueSource)
		}
		if err != nil {
			return "", err
		}
	}
	decoded, err := f.vm.Decode(stored)
	if err != nil {
		return "", err
	}
	defer decoded.Free()
	result, err := f.format.Call(engine.Undefined(), decoded, engine.Number(float64(limit)), engine.Number(float64(depth)))
	if err != nil || result.IsNullish() {
		return "", err
	}
	defer result.Free()
	return result.Text(), nil
}

func (f *formatter) closeLocked() {
	if f.vm != nil {
		f.vm.Close() // frees the values too
		f.vm = nil
	}
}

func (f *formatter) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closeLocked()
}
