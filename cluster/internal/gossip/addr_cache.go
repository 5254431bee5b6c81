package gossip

import (
	"encoding/json"
	"fmt"
	"net"

	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
)

const addrCacheFile = "gossip.json"

const maxCachedAddrs = 32

// addrCache holds the last known gossip addresses of peers. It lets a node without seeds, usually
// the first of its cluster, find its peers quickly after a restart. An unreadable cache is ignored.
type addrCache struct {
	Version   int      `json:"version"`
	Addresses []string `json:"addresses"`
}

const addrCacheVersion = 1

// LoadAddrs returns the cached gossip addresses, if any.
func LoadAddrs(dir *datadir.Dir) []string {
	data, err := dir.Read(addrCacheFile)
	if err != nil {
		return nil
	}
	return decodeAddrCache(data)
}

func decodeAddrCache(data []byte) []string {
	var r addrCache
	if json.Unmarshal(data, &r) != nil || r.Version != addrCacheVersion || len(r.Addresses) > maxCachedAddrs {
		return nil
	}
	for _, address := range r.Addresses {
		host, _, err := splitPort(address)
		if err != nil || net.ParseIP(host) == nil {
			return nil
		}
	}
	return r.Addresses
}

// SaveAddrs caches gossip addresses for the next start.
func SaveAddrs(dir *datadir.Dir, addresses []string) error {
	data, err := json.Marshal(addrCache{Version: addrCacheVersion, Addresses: addresses})
	if err != nil {
		return fmt.Errorf("cluster: encode addresses: %w", err)
	}
	if err := dir.Replace(addrCacheFile, append(data, '\n')); err != nil {
		return fmt.Errorf("cluster: store addresses: %w", err)
	}
	return nil
}
