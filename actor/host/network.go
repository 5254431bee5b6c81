package host

// localNetwork is the network of a standalone node. All objects are local, and a disconnected
// gateway never reconnects.
type itself struct{ *Host }

// GatewayOver implements record.Network.
func (itself) GatewayOver(uint64) bool { return true }

// standalone reports whether the host runs without other nodes.
func (h *Host) alone() bool {
	_, alone := h.network.(itself)
	return alone
}
