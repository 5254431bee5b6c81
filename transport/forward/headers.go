package forward

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// Header fields of a forwarded call, besides those that name its object. A client's own
// fields of these names never pass the door.
const (
	headerSocket = "Holdfast-Socket" // 32 hex digits; absent where none is asked for
	headerClient = "Holdfast-Client" // address of the client
	headerSwitch = "Holdfast-Switch" // the object accepted the socket
	headerPlace  = "Holdfast-Place"  // of a stub's call, see formatPlace; absent in others
	headerOwner  = "Holdfast-Owner"  // with an error: who owns the object instead, see formatHint
)

var errHeader = fmt.Errorf("%w: transport: a header between nodes that this version does not know", actor.ErrRefused)

// formatPlace returns start number, stub, number and base, in decimal.
func formatPlace(p callorder.Place) string {
	return fmt.Sprintf("%d %d %d %d", p.Start, p.Stub, p.Number, p.Base)
}

func parsePlace(text string) (p callorder.Place, err error) {
	fields := strings.Split(text, " ")
	into := []*uint64{&p.Start, &p.Stub, &p.Number, &p.Base}
	if len(fields) != len(into) {
		return callorder.Place{}, errHeader
	}
	for i, field := range fields {
		if *into[i], err = strconv.ParseUint(field, 10, 64); err != nil {
			return callorder.Place{}, errHeader
		}
	}
	if p.Base == 0 || p.Base > p.Number {
		return callorder.Place{}, errHeader
	}
	return p, nil
}

// formatHint returns the ownership in decimal and the name of the node.
func formatHint(h link.Hint) string { return strconv.FormatUint(h.Ownership, 10) + " " + h.Node }

// parseHint returns no hint for what it cannot read: a hint is never needed.
func parseHint(text string) (link.Hint, bool) {
	number, node, ok := strings.Cut(text, " ")
	ownership, err := strconv.ParseUint(number, 10, 64)
	if !ok || err != nil || ownership == 0 || node == "" {
		return link.Hint{}, false
	}
	return link.Hint{Node: node, Ownership: ownership}, true
}
