package transport

import (
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

type routeKind uint8

const (
	routeNamed        routeKind = iota + 1 // /objects/{class}/{name}/{rest...}
	routeID                                // /ids/{class}/{hex}/{rest...}
	routeNewID                             // /ids/{class}
	routeIndex                             // /
	routeClasses                           // /objects
	routeClientModule                      // /holdfast/client.js
	routeSignIn                            // /holdfast/guest
)

// parsedRoute is a parsed path. Its class may not exist.
type parsedRoute struct {
	kind   routeKind
	class  string // as in the path
	object string // name or hexadecimal ID, decoded; "" with routeNewID
	rest   string // the escaped path that the object sees
}

// classPrefix returns the part of a path that selects a class, or "" if the path is not an object's.
func classPrefix(path string) string {
	for _, prefix := range [...]string{"/objects/", "/ids/"} {
		if rest, ok := strings.CutPrefix(path, prefix); ok {
			class, _, _ := strings.Cut(rest, "/")
			return path[:len(prefix)+len(class)+min(len(rest)-len(class), 1)]
		}
	}
	return ""
}

// isReserved reports whether a path belongs to the node, so that ServerConfig.Routes cannot hide it.
func isReserved(path string) bool {
	return path == "/objects" || classPrefix(path) != "" || strings.HasPrefix(path, "/holdfast/")
}

// parseRoute splits a normal path without cleaning it. http.ServeMux cannot be used because it
// cleans paths, and an object name may be "." or ".." or contain "%2F".
func parseRoute(escaped string) (parsedRoute, error) {
	var rt parsedRoute
	switch {
	case escaped == "/":
		return parsedRoute{kind: routeIndex}, nil
	case escaped == "/objects", escaped == "/objects/":
		return parsedRoute{kind: routeClasses}, nil
	case escaped == clientModulePath:
		return parsedRoute{kind: routeClientModule}, nil
	case escaped == signInPath:
		return parsedRoute{kind: routeSignIn}, nil
	case strings.HasPrefix(escaped, "/objects/"):
		rt.kind = routeNamed
		escaped = escaped[len("/objects/"):]
	case strings.HasPrefix(escaped, "/ids/"):
		rt.kind = routeID
		escaped = escaped[len("/ids/"):]
	default:
		return parsedRoute{}, problem.ErrNoRoute
	}

	var more bool
	if rt.class, escaped, more = strings.Cut(escaped, "/"); rt.class == "" {
		return parsedRoute{}, problem.ErrNoRoute
	}
	if !more {
		if rt.kind == routeID {
			rt.kind = routeNewID
			return rt, nil
		}
		return parsedRoute{}, problem.ErrNoRoute
	}

	object, rest, _ := strings.Cut(escaped, "/")
	rt.rest = "/" + rest
	var err error
	if rt.object, err = url.PathUnescape(object); err != nil {
		return parsedRoute{}, actor.ErrBadName
	}
	// Sockets and activations keep the names. A substring would keep the whole request line in memory.
	rt.class, rt.object = strings.Clone(rt.class), strings.Clone(rt.object)
	return rt, nil
}

// resource returns what the rules see of a request for an object, except for its method.
func (rt parsedRoute) resource() auth.Resource {
	resource := auth.Resource{Class: rt.class, Path: rt.rest}
	if rt.kind == routeNamed {
		resource.Name = rt.object
	}
	return resource
}

// target derives the object's ID. This is the only place that validates a client's names and IDs.
func (rt parsedRoute) target(ids record.IDSource) (record.Target, error) {
	t := record.Target{Class: ids.IDName()}
	var err error
	if rt.kind == routeID {
		t.ID, err = ids.Parse(rt.object)
		return t, err
	}
	if rt.object == "" || len(rt.object) > actor.MaxNameBytes || !utf8.ValidString(rt.object) {
		return t, actor.ErrBadName
	}
	t.Name = rt.object
	t.ID, err = ids.Named(rt.object)
	return t, err
}

// objectRequest returns a copy of r whose URL is relative to the object.
func (rt parsedRoute) objectRequest(r *http.Request) *http.Request {
	r = r.WithContext(r.Context())
	r.URL = withPath(r.URL, rt.rest)
	r.RequestURI = r.URL.RequestURI()
	return r
}
