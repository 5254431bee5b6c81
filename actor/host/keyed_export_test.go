package host

// BoundRequestKeys sets the bounds of an idle host's objects.
func (h *Host) BoundRequestKeys(keys, bytes int) {
	h.keys.limits.Keys, h.keys.limits.Bytes = keys, bytes
}
