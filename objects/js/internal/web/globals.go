package web

import (
	"log/slog"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// maxLogBytes limits the size of one console entry.
const maxLogBytes = 16 << 10

func (a *API) globalFunctions() map[string]engine.HostFunction {
	started := a.host.Now()
	return map[string]engine.HostFunction{
		"part": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return a.loadModule(arg(args, 0).Text())
		},
		"now": func(engine.Value, []engine.Value) (engine.Value, error) {
			return engine.Number(float64(a.host.Now().Sub(started)) / float64(time.Millisecond)), nil
		},
		"log": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			var level slog.Level
			_ = level.UnmarshalText([]byte(arg(args, 0).Text())) // the prelude passes valid names
			a.host.Log(level, truncateLog(arg(args, 1).Text()))
			return engine.Undefined(), nil
		},
		"clone": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return arg(args, 0).Clone()
		},
		"opaque": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			a.vm.MarkOpaque(arg(args, 0), arg(args, 1).Text())
			return engine.Undefined(), nil
		},
		"flag": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return engine.Bool(a.host.Flag(arg(args, 0).Text())), nil
		},
		"setTimer":   a.timers.set,
		"clearTimer": a.timers.clear,
		"socketPair": a.socketPair,
		"fetch":      a.fetch,
	}
}

// loadModule evaluates a lazy module and returns its default export.
func (a *API) loadModule(name string) (engine.Value, error) {
	code, err := a.prelude.module(name)
	if err != nil {
		return engine.Undefined(), err
	}
	exports, err := a.load(code)
	if err != nil {
		return engine.Undefined(), err
	}
	defer exports.Free()
	return exports.Get("default")
}

func truncateLog(text string) string {
	const note = " … (cut at 16 KiB)"
	if len(text) > maxLogBytes {
		end := maxLogBytes - len(note)
		for !utf8.RuneStart(text[end]) {
			end--
		}
		text = text[:end] + note
	}
	return strings.ToValidUTF8(text, "\uFFFD")
}
