package gossip

import (
	"encoding/json"
	"fmt"
	"net"

	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
)

// gossipFile is where a node keeps the addresses at which others gossiped last.
const gossipFile = "gossip.json"

// maxRemembered bounds the addresses in it.
const maxRemembered = 32

// rememberedPeers is the file. It only saves time: a node that was started
// without seeds, because it was the first, finds the others again after a restart.
// So one that cannot be read is as good as none.
type rememberedPeers struct {
	Version   int      `json:"version"`
	Addresses []string `json:"addresses"`
}

const rememberedVersion = 1

// Recall returns the addresses of an earlier start.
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

// Remember stores the addresses of other nodes, for a start at which nobody answers.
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
