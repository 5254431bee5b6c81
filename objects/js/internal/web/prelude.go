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

// Prelude is the JavaScript half of this package, compiled. Any number of VMs of the process can use one at once.
type Prelude struct {
	core engine.Code

	mu    sync.Mutex
	parts map[string]engine.Code
}

// core are the files of the module that each VM gets, in the order in which they are joined.
func coreFiles() []string {
	return []string{
		"prelude/errors.js", "prelude/base.js", "prelude/events.js", "prelude/url.js", "prelude/encoding.js", "prelude/headers.js",
		"prelude/body.js", "prelude/http.js", "prelude/fetch.js", "prelude/globals.js", "prelude/crypto.js", "prelude/inspect.js",
		"prelude/console.js", "prelude/socket.js", "prelude/locale.js", "prelude/install.js",
	}
}

// partFiles returns the files of a part that is loaded at first use.
func partFiles(name string) []string {
	switch name {
	case "streams":
		return []string{
			"prelude/streams/support.js", "prelude/streams/readable.js", "prelude/streams/bytes.js", "prelude/streams/writable.js",
			"prelude/streams/transform.js", "prelude/streams/pipe.js", "prelude/streams/body.js", "prelude/streams/codecs.js",
			"prelude/streams/module.js",
		}
	case "form":
		return []string{"prelude/form.js"}
	case "subtle":
		return []string{"prelude/subtle.js"}
	case "intl":
		return []string{"prelude/intl.js"}
	case "urlpattern":
		return []string{"prelude/urlpattern.js"}
	}
	return nil
}

// Compile compiles the prelude, which takes some 10 ms.
func Compile() (*Prelude, error) {
	core, err := compile("holdfast:web", coreFiles())
	if err != nil {
		return nil, err
	}
	return &Prelude{core: core, parts: map[string]engine.Code{}}, nil
}

func compile(name string, files []string) (engine.Code, error) {
	var source strings.Builder
	for _, file := range files {
		text, err := sources.ReadFile(file)
		if err != nil {
			return engine.Code{}, fmt.Errorf("web: compile %s: %w", name, err)
		}
		source.Write(text)
		source.WriteByte('\n')
	}
	code, err := engine.Compile(name, source.String())
	if err != nil {
		return engine.Code{}, fmt.Errorf("web: compile %s: %w", name, err)
	}
	return code, nil
}

// part returns a part's code, and compiles it if no VM has asked for it before.
func (p *Prelude) part(name string) (engine.Code, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	code, ok := p.parts[name]
	if ok {
		return code, nil
	}
	code, err := compile("holdfast:web/"+name, partFiles(name))
	if err == nil {
		p.parts[name] = code
	}
	return code, err
}
