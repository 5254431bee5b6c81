package holdfast

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

const (
	// defaultMemoryBytes is Limits.MemoryBytes where nobody limits the process.
	defaultMemoryBytes = 1 << 30
	// objectBytes is about what an idle object in memory costs the runtime.
	objectBytes = 2 << 10

	maxConnections = 65536
	maxRequests    = 16384
	maxInFlight    = 256 << 20 // bytes of batches that wait for their commit
	minInFlight    = 32 << 20  // two of the largest

	// minFiles is how many files the process must be able to have open.
	minFiles = 1024
	// Of them the databases may have an eighth each, up to these.
	maxStateFiles = 512
	maxLogFiles   = 256
	databasePart  = 8
	// A quarter, up to maxOtherFiles, is for other nodes, operators, and connections
	// that are being refused.
	maxOtherFiles = 2048
	otherPart     = 4
)

// share is what the parts of a node may take of its machine. It is the same whatever
// clients do, so none of them can take what the databases or other nodes need.
type share struct {
	connections int // of clients
	requests    int // of clients
	inFlight    int64
	stateFiles  int
	logFiles    int
}

// settings are a valid configuration with its defaults, and the node's share of the machine.
type settings struct {
	Config

	share share
}

// fit divides the machine: files is how many the process may have open; 0 is no limit.
// It fills in Limits.MemoryBytes.
func (c *settings) fit(files int) error {
	limit := int64(c.Limits.ProcessBytes)
	memory := &c.Limits.MemoryBytes
	if *memory == 0 {
		*memory = defaultMemoryBytes
		if limit > 0 {
			*memory = max(limit/2, minMemoryBytes)
		}
	}
	if most := limit / 4 * 3; limit > 0 && *memory > most {
		return wrong("Limits.MemoryBytes",
			"is %d, and the process may take %d (GOMEMLIMIT, or the limit of its container), of which at least a quarter is for "+
				"the databases and for other nodes: want at most %d, or leave it out", *memory, limit, most)
	}
	if files == 0 {
		files = maxConnections + maxStateFiles + maxLogFiles + maxOtherFiles
	}
	if files < minFiles {
		return fmt.Errorf("holdfast: the process may have %d files open, and needs %d: raise the limit (ulimit -n, "+
			"LimitNOFILE= of systemd, --ulimit nofile= of a container engine)", files, minFiles)
	}
	s := &c.share
	s.stateFiles, s.logFiles = min(files/databasePart, maxStateFiles), min(files/databasePart, maxLogFiles)
	free := files - s.stateFiles - s.logFiles - min(files/otherPart, maxOtherFiles)
	s.connections = min(maxConnections, free, int(*memory/2/transport.ConnectionBytes))
	s.requests = min(maxRequests, int(*memory/4/transport.RequestBytes))
	s.inFlight = maxInFlight
	if limit > 0 {
		s.inFlight = min(max(limit/16, minInFlight), maxInFlight)
	}
	return nil
}

// server returns the part of the settings that is about clients' requests.
func (c *settings) server() transport.ServerConfig {
	return transport.ServerConfig{
		BodyBytes: c.Limits.BodyBytes, TrustedProxies: c.HTTP.TrustedProxies, Hosts: c.HTTP.Hosts, Origins: c.HTTP.Origins, Front: c.HTTP.Middleware,
		Connections: c.share.connections, Requests: c.share.requests,
	}
}

// gateway returns the part that bounds clients' sockets.
func (c *settings) gateway() gateway.Config {
	return gateway.Config{
		MessageBytes: c.Limits.MessageBytes, CloseWait: closeWait,
		CloseSpread: max(c.Limits.CloseSpread, 1), // 0 would be the default, and is to be at once
	}
}
