package gossip

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/internal/field"
	"github.com/holdfast-dev/holdfast/placement"
)

// memberMetaVersion is the version of the Meta encoding. Members with another version are ignored.
const memberMetaVersion = 1

// maxMemberMetaBytes equals memberlist.MetaMaxSize.
const maxMemberMetaBytes = 512

const clusterIDBytes = 32

// Meta is the metadata that a member publishes about itself.
type Meta struct {
	Cluster   string // hex; empty until the node has joined a cluster
	Epoch     replica.Epoch
	Directory replica.DirectoryID
	Zone      string
	PeerAddr  string // address of the peer listener
}

// Validate checks that m fits memberlist's size limit once it includes a cluster ID.
func (m Meta) Validate() error {
	m.Cluster = strings.Repeat("0", clusterIDBytes+epochBytes)
	if size := len(m.append(nil)); size > maxMemberMetaBytes {
		return fmt.Errorf("cluster: configuration: zone and peer address are %d bytes too long", size-maxMemberMetaBytes)
	}
	return nil
}

// append encodes a version byte followed by the length-prefixed fields.
func (m Meta) append(dst []byte) []byte {
	dst = append(dst, memberMetaVersion)
	for _, text := range []string{joinEpoch(m.Cluster, m.Epoch), m.Directory.String(), m.Zone, m.PeerAddr} {
		dst = field.AppendText(dst, text)
	}
	return dst
}

var errMemberMeta = errors.New("cluster: malformed or unsupported gossip metadata")

func decodeMemberMeta(data []byte) (Meta, error) {
	if len(data) == 0 || data[0] != memberMetaVersion {
		return Meta{}, errMemberMeta
	}
	r := field.NewReader(data[1:])
	m := Meta{Cluster: string(r.Bytes(field.NoLimit))}
	directory := string(r.Bytes(field.NoLimit))
	m.Zone, m.PeerAddr = string(r.Bytes(field.NoLimit)), string(r.Bytes(field.NoLimit))
	if !r.Done() {
		return Meta{}, errMemberMeta
	}
	if _, err := hex.DecodeString(m.Cluster); err != nil {
		return Meta{}, errMemberMeta
	}
	m.Cluster, m.Epoch = splitEpoch(m.Cluster)
	var err error
	if m.Directory, err = replica.ParseDirectoryID(directory); err != nil {
		return Meta{}, errMemberMeta
	}
	return m, nil
}

// gossipName combines a node name and a start number, so that each run has a new name in gossip.
// memberlist rejects a new address for a name that it still remembers. With a fixed name, it would
// therefore lock out a node that restarts at another address.
func gossipName(node placement.NodeID, start uint64) string {
	return string(node) + "/" + strconv.FormatUint(start, 10)
}

func parseGossipName(name string) (node placement.NodeID, start uint64, err error) {
	text, number, ok := strings.Cut(name, "/")
	if ok {
		start, err = strconv.ParseUint(number, 10, 64)
	}
	if !ok || err != nil || start == 0 || strconv.FormatUint(start, 10) != number || replica.ValidateName(text) != nil {
		return "", 0, fmt.Errorf("cluster: gossip name %q: want name/start", name)
	}
	return placement.NodeID(text), start, nil
}
