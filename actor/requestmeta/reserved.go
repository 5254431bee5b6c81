package requestmeta

import (
	"net/http"
	"strings"
)

// reservedPrefix begins the names of the header fields by which nodes vouch for
// something, to each other and to clients.
const reservedPrefix = "Holdfast-"

// IsReservedHeader reports whether only nodes may say a header field: neither clients
// nor classes, in calls, answers and trailers.
func IsReservedHeader(name string) bool {
	name = strings.TrimPrefix(name, http.TrailerPrefix)
	return len(name) >= len(reservedPrefix) && strings.EqualFold(name[:len(reservedPrefix)], reservedPrefix)
}

// DropReservedHeaders takes out of a header what only nodes may say.
func DropReservedHeaders(h http.Header) {
	for name := range h {
		if IsReservedHeader(name) {
			delete(h, name)
		}
	}
}
