package web

import (
	neturl "net/url"
	"strconv"
	"strings"

	"github.com/nlnwa/whatwg-url/url"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// urlAPI provides the host functions of URL and URLSearchParams.
type urlAPI struct{ vm *engine.VM }

func (a urlAPI) functions() map[string]engine.HostFunction {
	return map[string]engine.HostFunction{
		"parseURL": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			text, base := arg(args, 0).Text(), arg(args, 1)
			if parts, ok := splitURL(text); ok && base.IsUndefined() {
				return a.partsValue(&parts), nil
			}
			return a.urlValue(parseURL(text, base.Text(), !base.IsUndefined())), nil
		},
		"changeURL": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return a.urlValue(changeURL(arg(args, 0).Text(), arg(args, 1).Text(), arg(args, 2).Text())), nil
		},
		"parseForm": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			list, err := parseForm(arg(args, 0).Text())
			if err != nil {
				return engine.Undefined(), err
			}
			var items []engine.Value
			for _, item := range list {
				items = append(items, a.vm.String(item))
			}
			return a.vm.Array(items...), nil
		},
		"encodeForm": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return a.vm.String(encodeForm(arg(args, 0).Text())), nil
		},
	}
}

// parseURL returns nil if text is not a valid URL.
func parseURL(text, base string, hasBase bool) *url.Url {
	var u *url.Url
	var err error
	if hasBase {
		u, err = url.ParseRef(base, text)
	} else {
		u, err = url.Parse(text)
	}
	if err != nil {
		return nil
	}
	return u
}

// urlParts are href, protocol, username, password, host, hostname, port, pathname, search, hash and origin.
type urlParts [11]string

func partsOf(u *url.Url) urlParts {
	return urlParts{
		u.Href(false), u.Protocol(), u.Username(), u.Password(), u.Host(), u.Hostname(), u.Port(), u.Pathname(), u.Search(), u.Hash(), origin(u),
	}
}

// urlValue returns the parts of a URL as an array, and undefined for nil.
func (a urlAPI) urlValue(u *url.Url) engine.Value {
	if u == nil {
		return engine.Undefined()
	}
	parts := partsOf(u)
	return a.partsValue(&parts)
}

func (a urlAPI) partsValue(parts *urlParts) engine.Value {
	var items [len(parts)]engine.Value
	for i, part := range parts {
		items[i] = a.vm.String(part)
	}
	return a.vm.Array(items[:]...)
}

func origin(u *url.Url) string {
	switch u.Scheme() {
	case "http", "https", "ws", "wss", "ftp":
		return u.Protocol() + "//" + u.Host()
	case "blob":
		if inner := parseURL(u.Pathname(), "", false); inner != nil && (inner.Scheme() == "http" || inner.Scheme() == "https") {
			return origin(inner)
		}
	}
	return "null"
}

// changeURL sets one component of a URL. An invalid value is ignored, unless part is "href", in
// which case changeURL returns nil.
func changeURL(href, part, value string) *url.Url {
	if part == "href" {
		return parseURL(value, "", false)
	}
	u := parseURL(href, "", false)
	if u == nil {
		return nil
	}
	set := map[string]func(string){
		"protocol": u.SetProtocol, "username": u.SetUsername, "password": u.SetPassword, "host": u.SetHost, "hostname": u.SetHostname,
		"port": u.SetPort, "pathname": u.SetPathname, "search": u.SetSearch, "hash": u.SetHash,
	}[part]
	if set != nil {
		set(value)
	}
	return u
}

// parseForm decodes application/x-www-form-urlencoded into alternating names and values.
func parseForm(query string) ([]string, error) {
	var list []string
	for pair := range strings.SplitSeq(query, "&") {
		if pair == "" {
			continue
		}
		if len(list) == 2*maxFields {
			return nil, errFields()
		}
		name, value, _ := strings.Cut(pair, "=")
		list = append(list, decodeForm(name), decodeForm(value))
	}
	return list, nil
}

func decodeForm(s string) string {
	if !strings.ContainsAny(s, "%+") {
		return s
	}
	b := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		c := s[i]
		if c == '+' {
			c = ' '
		} else if c == '%' && i+2 < len(s) {
			if n, err := strconv.ParseUint(s[i+1:i+3], 16, 8); err == nil {
				c, i = byte(n), i+2
			}
		}
		b = append(b, c)
	}
	return decodeUTF8(b)
}

// encodeForm is QueryEscape with the URL Standard's treatment of "~" and "*".
func encodeForm(s string) string {
	return strings.ReplaceAll(strings.ReplaceAll(neturl.QueryEscape(s), "~", "%7E"), "%2A", "*")
}
