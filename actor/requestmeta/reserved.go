package requestmeta

import (
	"net/http"
	"strings"
)

// reservedPrefix starts the names of headers that only nodes may set.
const reservedPrefix = "Holdfast-"

// IsReservedHeader reports whether clients and classes are forbidden to set a header or trailer.
func IsReservedHeader(name string) bool {
	name = strings.TrimPrefix(name, http.TrailerPrefix)
	return len(name) >= len(reservedPrefix) && strings.EqualFold(name[:len(reservedPrefix)], reservedPrefix)
}

// DropReservedHeaders deletes all reserved headers from h.
func DropReservedHeaders(h http.Header) {
	for name := range h {
		if IsReservedHeader(name) {
			delete(h, name)
		}
	}
}
