package web

import (
	"embed"
	"fmt"
	"strings"
	"sync"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

//go:embed prelude
var sources embed.FS

// Prelude is the compiled JavaScript of this package. It is safe for concurrent use by many VMs.
type Prelude struct {
	core engine.CompiledModule

	mu      sync.Mutex
	modules map[string]engine.CompiledModule
}

// coreFiles returns the files of the module that every VM loads, in order of concatenation.
func coreFiles() []string {
	return []string{
		"errors", "base", "events", "url", "encoding", "headers", "body", "http", "fetch",
		"globals", "crypto", "inspect", "console", "socket", "locale", "install",
	}
}

// moduleFiles returns the files of a lazy module, in order of concatenation.
func moduleFiles(name string) []string {
	if name != "streams" {
		return []string{name}
	}
	return []string{
		"streams/support", "streams/readable", "streams/bytes", "streams/writable", "streams/transform",
		"streams/pipe", "streams/body", "streams/codecs", "streams/module",
	}
}

// Compile compiles the core module, which takes about 10 ms.
func Compile() (*Prelude, error) {
	core, err := compile("holdfast:web", coreFiles())
	if err != nil {
		return nil, err
	}
	return &Prelude{core: core, modules: map[string]engine.CompiledModule{}}, nil
}

func compile(name string, files []string) (engine.CompiledModule, error) {
	var source strings.Builder
	for _, file := range files {
		text, err := sources.ReadFile("prelude/" + file + ".js")
		if err != nil {
			return engine.CompiledModule{}, fmt.Errorf("web: compile %s: %w", name, err)
		}
		source.Write(text)
		source.WriteByte('\n')
	}
	code, err := engine.Compile(name, source.String())
	if err != nil {
		return engine.CompiledModule{}, fmt.Errorf("web: compile %s: %w", name, err)
	}
	return code, nil
}

// module returns the code of a lazy module, compiling it on first use.
func (p *Prelude) module(name string) (engine.CompiledModule, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	code, ok := p.modules[name]
	if ok {
		return code, nil
	}
	code, err := compile("holdfast:web/"+name, moduleFiles(name))
	if err == nil {
		p.modules[name] = code
	}
	return code, err
}
