package gossip

import (
	"encoding/json"
	"fmt"
	"net"

	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
)

const gossipFile = "gossip.json"

const maxRemembered = 32

// addrCache holds the last known gossip addresses of peers. It lets a node without seeds, usually
// the first of its cluster, find its peers quickly after a restart. An unreadable cache is ignored.
type rememberedPeers struct {
	Version   int      `json:"version"`
	Addresses []string `json:"addresses"`
}

const rememberedVersion = 1

// LoadAddrs returns the cached gossip addresses, if any.
func Recall(dir *datadir.Dir) []string {
	data, err := dir.Read(gossipFile)
	if err != nil {
		return nil
	}
	return decodeRemembered(data)
}

func decodeRemembered(data []byte) []string {
	var r rememberedPeers
	if json.Unmarshal(data, &r) != nil || r.Version != rememberedVersion || len(r.Addresses) > maxRemembered {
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
func Remember(dir *datadir.Dir, addresses []string) error {
	data, err := json.Marshal(rememberedPeers{Version: rememberedVersion, Addresses: addresses})
	if err != nil {
		return fmt.Errorf("cluster: encode addresses: %w", err)
	}
	if err := dir.Replace(gossipFile, append(data, '\n')); err != nil {
		return fmt.Errorf("cluster: store addresses: %w", err)
	}
	return nil
}
