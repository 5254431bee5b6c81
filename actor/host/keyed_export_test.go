package host

// LimitIdempotencyKeys sets the bounds of an idle host's objects.
func (h *Host) LimitIdempotencyKeys(keys, bytes int) {
	h.keys.limits.Keys, h.keys.limits.Bytes = keys, bytes
}
