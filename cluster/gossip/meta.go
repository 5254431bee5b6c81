package gossip

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// memberMetaVersion is the newest form of what members say of themselves. A
// member ignores others whose form it does not know.
const memberMetaVersion = 1

// maxMemberMetaBytes is the library's bound (memberlist.MetaMaxSize).
const maxMemberMetaBytes = 512

// clusterIDBytes is the length of a cluster's ID.
const clusterIDBytes = 32

// Meta is what a member says of itself in gossip. Nothing in it grants
// anything: it suggests where to look and whom to ask.
type Meta struct {
	Cluster   string // hex; "" until the member belongs to one
	Directory replica.DirectoryID
	Zone      string
	Internal  string // address of the internal port
}

// Check refuses what is too long for gossip, whatever cluster the member will belong to.
func (m Meta) Check() error {
	m.Cluster = strings.Repeat("0", clusterIDBytes)
	if size := len(m.append(nil)); size > maxMemberMetaBytes {
		return fmt.Errorf("cluster: configuration: zone and internal address are %d bytes too long", size-maxMemberMetaBytes)
	}
	return nil
}

// append adds the encoded form: a version byte, and the fields, each behind its length.
func (m Meta) append(dst []byte) []byte {
	dst = append(dst, memberMetaVersion)
	for _, field := range []string{m.Cluster, m.Directory.String(), m.Zone, m.Internal} {
		dst = codec.AppendBytes(dst, []byte(field))
	}
	return dst
}

var errMemberMeta = errors.New("cluster: gossip metadata that this version does not know")

func decodeMemberMeta(data []byte) (Meta, error) {
	if len(data) == 0 || data[0] != memberMetaVersion {
		return Meta{}, errMemberMeta
	}
	r := codec.NewReader(data[1:])
	m := Meta{Cluster: string(r.Bytes())}
	directory := string(r.Bytes())
	m.Zone, m.Internal = string(r.Bytes()), string(r.Bytes())
	if !r.Done() {
		return Meta{}, errMemberMeta
	}
	if _, err := hex.DecodeString(m.Cluster); err != nil {
		return Meta{}, errMemberMeta
	}
	var err error
	if m.Directory, err = replica.ParseDirectoryID(directory); err != nil {
		return Meta{}, errMemberMeta
	}
	return m, nil
}

// gossipName joins a node's name and its start number. memberlist refuses a new
// address for a name that it still holds for alive, suspect or dead, which would
// keep a restarted node outside; under a new name it comes in at once, and the
// highest start counts.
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
