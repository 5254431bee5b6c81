package node

const (
	DrainTimeout   = drainTimeout
	CleanupTimeout = cleanupTimeout
)

// Allocate returns the memory budget and the limit of uncommitted bytes for a process memory limit.
func Allocate(processBytes uint64) (budget, inFlight int64, err error) {
	cfg := &Config{ProcessBytes: processBytes}
	err = cfg.allocateResources(0)
	return cfg.MemoryBytes, cfg.resources.inFlight, err
}
