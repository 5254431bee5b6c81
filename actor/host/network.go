package host

// itself is the network of a node that is a cluster by itself: all objects are its own, and
// a gateway that is not connected never will be.
type itself struct{ *Host }

// GatewayOver implements record.Network.
func (itself) GatewayOver(uint64) bool { return true }

// alone reports whether the node is a cluster by itself.
func (h *Host) alone() bool {
	_, alone := h.network.(itself)
	return alone
}
