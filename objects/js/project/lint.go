package project

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// unsupportedAPIs returns source fragments that indicate the use of an unsupported Workers API.
func unsupportedAPIs() []string {
	return []string{
		"new HTMLRewriter", "new EventSource", "new WebSocket(", "WebAssembly.", "ctx.facets", "ctx.container", "getCurrentBookmark(",
		"getBookmarkForTime(", "onNextSessionRestoreBookmark(", "getWebSocketAutoResponseTimestamp(",
	}
}

// lint returns a warning for each unsupported API that the sources mention. It is not an error,
// because libraries contain code that never runs.
func lint(b *bundle.Bundle) (warnings []string) {
	sources := sync.OnceValue(b.Sources)
	for _, api := range unsupportedAPIs() {
		if !slices.ContainsFunc(b.Modules, func(m bundle.Module) bool {
			return m.Kind == bundle.ModuleJS && bytes.Contains(m.Body, []byte(api))
		}) {
			continue
		}
		for _, file := range slices.Sorted(maps.Keys(sources())) {
			if before, _, found := strings.Cut(sources()[file], api); found {
				warnings = append(warnings, fmt.Sprintf("%s:%d mentions %s, which Holdfast does not support: see docs/reference/compatibility.md",
					file, 1+strings.Count(before, "\n"), strings.TrimRight(api, ".(")))
				break
			}
		}
	}
	return warnings
}
