package forward

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// Headers of forwarded requests and their responses. The public listener strips them from clients'
// requests.
const (
	headerSocket = "Holdfast-Socket" // socket ID in hex; WebSocket requests only
	headerClient = "Holdfast-Client" // address of the client
	headerSwitch = "Holdfast-Switch" // the object accepted the socket
	headerPlace  = "Holdfast-Place"  // position in a stub's call order
	headerOwner  = "Holdfast-Owner"  // owner hint in a rejection
)

var errHeader = fmt.Errorf("%w: transport: malformed header from peer", actor.ErrRejected)

func formatPlace(p callorder.Position) string {
	return fmt.Sprintf("%d %d %d %d", p.Start, p.Stub, p.Number, p.Base)
}

func parsePlace(text string) (p callorder.Position, err error) {
	fields := strings.Split(text, " ")
	into := []*uint64{&p.Start, &p.Stub, &p.Number, &p.Base}
	if len(fields) != len(into) {
		return callorder.Position{}, errHeader
	}
	for i, field := range fields {
		if *into[i], err = strconv.ParseUint(field, 10, 64); err != nil {
			return callorder.Position{}, errHeader
		}
	}
	if p.Base == 0 || p.Base > p.Number {
		return callorder.Position{}, errHeader
	}
	return p, nil
}

// formatHint encodes the ownership epoch and the node name.
func formatHint(h link.Hint) string { return strconv.FormatUint(h.Ownership, 10) + " " + h.Node }

// parseHint ignores malformed hints, since hints are only an optimization.
func parseHint(text string) (link.Hint, bool) {
	number, node, ok := strings.Cut(text, " ")
	ownership, err := strconv.ParseUint(number, 10, 64)
	if !ok || err != nil || ownership == 0 || node == "" {
		return link.Hint{}, false
	}
	return link.Hint{Node: node, Ownership: ownership}, true
}
