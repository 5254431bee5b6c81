package node

import (
	"cmp"
	"fmt"

	"github.com/holdfast-dev/holdfast/transport"
)

// MinMemoryBytes is the smallest usable memory budget.
const MinMemoryBytes = 16 << 20

const (
	// defaultMemoryBytes is the memory budget of a process without a memory limit.
	defaultMemoryBytes = 1 << 30

	maxConnections = 65536
	maxRequests    = 16384
	maxInFlight    = 256 << 20 // bytes of uncommitted batches
	minInFlight    = 32 << 20  // two batches of maximum size

	// minFiles is the lowest file descriptor limit at which a node starts.
	minFiles = 1024
	// Each database gets an eighth of the file descriptors, up to these limits.
	maxStateFiles = 512
	maxLogFiles   = 256
	databasePart  = 8
	// A quarter of the file descriptors, up to maxOtherFiles, is reserved for peers, admin clients
	// and connections that are being rejected.
	maxOtherFiles = 2048
	otherPart     = 4
)

// resourceLimits divides memory and file descriptors among a node's components. The shares are
// fixed, so clients cannot use up the resources that the databases and peer connections need.
type resourceLimits struct {
	connections int // on the public listener
	requests    int // on the public listener
	inFlight    int64
	stateFiles  int
	logFiles    int
}

// allocateResources sets c.resources and the default of Limits.MemoryBytes. files is the file
// descriptor limit, or 0 if there is none.
func (c *Config) allocateResources(files int) error {
	limit := int64(c.ProcessBytes)
	memory := &c.MemoryBytes
	if *memory == 0 {
		*memory = defaultMemoryBytes
		if limit > 0 {
			*memory = max(limit/2, MinMemoryBytes)
		}
	}
	if most := limit / 4 * 3; limit > 0 && *memory > most {
		return configError("Limits.MemoryBytes",
			"is %d, but a quarter of the process memory limit of %d (GOMEMLIMIT or the container limit) is reserved for "+
				"databases and replication: want at most %d, or leave it unset", *memory, limit, most)
	}
	files = cmp.Or(files, maxConnections+maxStateFiles+maxLogFiles+maxOtherFiles)
	if files < minFiles {
		return fmt.Errorf("holdfast: the open file limit is %d, but at least %d is required: raise it (ulimit -n, "+
			"LimitNOFILE= in systemd, --ulimit nofile= in Docker)", files, minFiles)
	}
	s := &c.resources
	s.stateFiles, s.logFiles = min(files/databasePart, maxStateFiles), min(files/databasePart, maxLogFiles)
	free := files - s.stateFiles - s.logFiles - min(files/otherPart, maxOtherFiles)
	connectionBytes := int64(transport.ConnectionBytes)
	if c.Public.Cert != "" {
		connectionBytes += transport.TLSBytes
	}
	s.connections = min(maxConnections, free, int(*memory/2/connectionBytes))
	s.requests = min(maxRequests, int(*memory/4/transport.RequestBytes))
	s.inFlight = maxInFlight
	if limit > 0 {
		s.inFlight = min(max(limit/16, minInFlight), maxInFlight)
	}
	return nil
}
