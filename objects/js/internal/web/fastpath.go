package web

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// Most requests and responses are forwarded unchanged, or consist of a string and a few headers.
// The fast path creates and reads those through their private fields (see prelude/http.js) without
// running JavaScript. All others go through the prelude, with the same result.

// Indexes of the private fields: the common ones, then those of Request, then those of Response.
const (
	fieldPayload = iota
	fieldHeaders

	fieldMethod = 2
	fieldURL    = 3
	fieldOrigin = 4
	fieldSignal = 5

	fieldStatus = 2
	fieldExtras = 4
)

func (a *API) initTemplates() (err error) {
	if a.request, err = a.newTemplate("Request", "#payload", "#headers", "#method", "#url", "#origin", "#signal"); err != nil {
		return err
	}
	a.response, err = a.newTemplate("Response", "#payload", "#headers", "#status", "#url", "#extras")
	return err
}

func (a *API) newTemplate(class string, fields ...string) (*engine.ObjectTemplate, error) {
	sample, err := a.call("sample", a.vm.String(class))
	if err != nil {
		return nil, fmt.Errorf("web: create template for %s: %w", class, err)
	}
	return a.vm.NewObjectTemplate(sample, fields...)
}

func (a *API) messageFunctions() map[string]engine.HostFunction {
	return map[string]engine.HostFunction{
		"plainResponse": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return a.response.New(arg(args, 0).Dup(), arg(args, 1).Dup(), engine.Number(http.StatusOK))
		},
		"statusText": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return a.vm.String(http.StatusText(int(arg(args, 0).Int()))), nil
		},
		"plainHeaders": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			pairs, ok := arg(args, 0).Record()
			if !ok && !arg(args, 0).IsUndefined() {
				return engine.Undefined(), nil
			}
			if text, ok := plainHeaderText(pairs, arg(args, 1).Text()); ok {
				return a.vm.String(text), nil
			}
			return engine.Undefined(), nil
		},
	}
}

// plainHeaderText serializes name/value pairs in the format of headerText. It adds contentType if
// the pairs have no Content-Type. It returns false if they need validating, trimming or combining.
func plainHeaderText(pairs []string, contentType string) (string, bool) {
	const maxHeaders = 32 // the search for duplicate names is quadratic
	if len(pairs) > 2*maxHeaders {
		return "", false
	}
	for i := 0; i < len(pairs); i += 2 {
		name, value := strings.ToLower(pairs[i]), pairs[i+1]
		if name == "" || !consistsOf(pairs[i], "-_") || slices.Contains(pairs[:i], name) ||
			strings.TrimSpace(value) != value || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r > '~' }) {
			return "", false
		}
		if pairs[i] = name; name == "content-type" {
			contentType = ""
		}
	}
	if contentType != "" {
		pairs = append(pairs, "content-type", contentType)
	}
	return strings.Join(pairs, "\n"), true
}

// readRequestFast converts v to a Go Request if NewRequest created v and the script has not
// modified it. Otherwise it returns nil and has no effect.
func (a *API) readRequestFast(v engine.Value) *Request {
	m := a.request
	if !m.Matches(v) || !m.Field(v, fieldSignal).IsUndefined() {
		return nil
	}
	header, ok := m.Field(v, fieldOrigin).HandleData().(http.Header)
	if !ok {
		return nil
	}
	body, ok := a.consumeBodyFast(m, v)
	if !ok {
		return nil
	}
	return &Request{
		Method: m.Field(v, fieldMethod).Text(), URL: m.Field(v, fieldURL).Text(), Header: header, Body: body, Context: context.Background(),
	}
}

// readResponseFast is like readRequestFast, for a response whose headers were never accessed.
func (a *API) readResponseFast(v engine.Value) *Response {
	m := a.response
	if !m.Matches(v) || !m.Field(v, fieldExtras).IsUndefined() {
		return nil
	}
	headers := m.Field(v, fieldHeaders)
	header, ok := headers.HandleData().(http.Header)
	if headers.Type() == engine.TypeString {
		header = headerOf(headers.Text())
	} else if !ok {
		return nil
	}
	body, ok := a.consumeBodyFast(m, v)
	if !ok {
		return nil
	}
	return &Response{Status: int(m.Field(v, fieldStatus).Int()), Header: header, Body: body}
}

// consumeBodyFast returns the body of v and marks it as used. It returns false if the body needs
// the slow path, for example because JavaScript has accessed it.
func (a *API) consumeBodyFast(m *engine.ObjectTemplate, v engine.Value) (Body, bool) {
	source := m.Field(v, fieldPayload)
	if source.Type() != engine.TypeString && source.HandleData() == nil {
		return Body{}, source.IsUndefined()
	}
	body, err := a.bodyOf(source)
	m.SetField(v, fieldPayload, engine.Null())
	return body, err == nil
}

// splitURL is the fast path for HTTP URLs that are already normalized, as nearly all request URLs
// are. When in doubt it returns false, and the caller uses the much slower full parser.
func splitURL(text string) (urlParts, bool) {
	scheme, rest, _ := strings.Cut(text, "://")
	slash := strings.IndexByte(rest, '/')
	if scheme != "http" && scheme != "https" || slash < 0 {
		return urlParts{}, false
	}
	host, target := rest[:slash], rest[slash:]
	name, port, hasPort := strings.Cut(host, ":")
	path, _, _ := strings.Cut(target, "?")
	search := target[len(path):]
	if !isNormalHost(name) || hasPort && !isNormalPort(port) || search == "?" || !consistsOf(target, "/-._~!$&()*+,;=:@%?") ||
		strings.Contains(path, "/.") || strings.Contains(path, "/%2") {
		return urlParts{}, false
	}
	return urlParts{text, text[:len(scheme)+1], "", "", host, name, port, path, search, "", text[:len(text)-len(target)]}, true
}

func isNormalHost(name string) bool {
	last := name[strings.LastIndexByte(name, '.')+1:]
	if last == "" || last[0] <= '9' { // the URL Standard parses such a host as IPv4, in several notations
		address, err := netip.ParseAddr(name)
		return err == nil && address.Is4()
	}
	return consistsOf(name, "-.") && strings.ToLower(name) == name && !strings.Contains(name, "xn--")
}

func isNormalPort(port string) bool {
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && port[0] != '0' && n != 80 && n != 443
}

// consistsOf reports whether s contains only ASCII letters, digits and the given punctuation.
func consistsOf(s, punctuation string) bool {
	for i := range len(s) {
		if c := s[i]; (c|0x20 < 'a' || c|0x20 > 'z') && (c < '0' || c > '9') && strings.IndexByte(punctuation, c) < 0 {
			return false
		}
	}
	return true
}
