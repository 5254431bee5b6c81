package host

// localNetwork is the network of a standalone node. All objects are local, and a disconnected
// gateway never reconnects.
type localNetwork struct{ *Host }

// GatewayOver implements record.Network.
func (localNetwork) GatewayOver(uint64) bool { return true }

// standalone reports whether the host runs without other nodes.
func (h *Host) standalone() bool {
	_, standalone := h.network.(localNetwork)
	return standalone
}
