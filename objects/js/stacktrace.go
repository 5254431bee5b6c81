package js

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/go-sourcemap/sourcemap"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// stackMapper applies a bundle's source map to stack traces.
type stackMapper struct {
	bundle *bundle.Bundle
	read   func() *sourcemap.Consumer // returns nil if the bundle's source map is missing or invalid
}

func newStackMapper(b *bundle.Bundle) *stackMapper {
	return &stackMapper{bundle: b, read: sync.OnceValue(func() *sourcemap.Consumer {
		if len(b.SourceMap) == 0 {
			return nil
		}
		consumer, err := sourcemap.Parse("", b.SourceMap)
		if err != nil {
			return nil // fall back to positions in the bundle
		}
		return consumer
	})}
}

// source returns the code of a module, or nil.
func (s *stackMapper) source(module string) []byte {
	for _, m := range s.bundle.Modules {
		if m.Name == module {
			return m.Body
		}
	}
	return nil
}

// framePosition matches name:line:column in a stack frame.
var framePosition = regexp.MustCompile(`([^\s()]+):(\d+):(\d+)`)

// maxLineBytes limits a quoted source line.
const maxLineBytes = 200

// describe formats an error with its mapped stack trace, the failing source line and its causes.
func (s *stackMapper) describe(err error) string {
	var text strings.Builder
	for t := thrownOf(err); t != nil; t = t.Cause {
		if text.Len() > 0 {
			text.WriteString("\nCaused by: ")
		}
		text.WriteString(t.Error())
		quoted := false
		for frame := range strings.SplitSeq(truncate(t.Stack, maxFailureBytes), "\n") {
			if !strings.HasPrefix(frame, "    at ") || strings.Contains(frame, "holdfast:") {
				continue // skip the message line and the frames of the runtime's own JavaScript
			}
			mapped, source, line := s.locate(frame)
			text.WriteString("\n" + mapped)
			if source != "" && !quoted {
				quoted = true
				text.WriteString(s.quote(source, line))
			}
		}
	}
	return text.String()
}

// locate maps a stack frame to its source. Without a source map, the module itself is the source. If
// the frame has no source, locate returns it unchanged and an empty source.
func (s *stackMapper) locate(frame string) (mapped, source string, line int) {
	parts := framePosition.FindStringSubmatch(frame)
	if parts == nil {
		return frame, "", 0
	}
	line, _ = strconv.Atoi(parts[2])
	if parts[1] != s.bundle.Main || s.read() == nil {
		return frame, parts[1], line
	}
	column, _ := strconv.Atoi(parts[3])
	source, _, line, column, ok := s.read().Source(line, column-1)
	if !ok {
		return frame, "", 0
	}
	return strings.Replace(frame, parts[0], fmt.Sprintf("%s:%d:%d", source, line, column+1), 1), source, line
}

// quote formats a source line, or returns "" if the bundle lacks it.
func (s *stackMapper) quote(source string, number int) string {
	var content string
	if mapping := s.read(); mapping != nil {
		content = mapping.SourceContent(source)
	} else {
		content = string(s.source(source))
	}
	at := 0
	for line := range strings.Lines(content) {
		if at++; at == number {
			return fmt.Sprintf("\n      %d | %s", number, truncate(strings.TrimSpace(line), maxLineBytes))
		}
	}
	return ""
}
