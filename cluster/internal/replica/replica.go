package replica

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"
)

// MaxNameBytes bounds the name of a node.
const MaxNameBytes = 64

// DirectoryID is random and made with the data directory, so that a node whose
// disk was lost and that came back under its old name is not taken for the old.
type DirectoryID [8]byte

// String returns 16 hex digits.
func (d DirectoryID) String() string { return hex.EncodeToString(d[:]) }

// ParseDirectoryID reads what String returns, and nothing else.
func ParseDirectoryID(s string) (DirectoryID, error) {
	var d DirectoryID
	if len(s) != 2*len(d) || strings.ToLower(s) != s {
		return d, fmt.Errorf("cluster: directory ID %q: want %d lower case hex digits", s, 2*len(d))
	}
	if _, err := hex.Decode(d[:], []byte(s)); err != nil {
		return d, fmt.Errorf("cluster: directory ID %q: %w", s, err)
	}
	return d, nil
}

// ID names one copy of one group for ever: the node, its data directory,
// and a number that the control group gives again to each replica that is added.
type ID struct {
	Node      string
	Directory DirectoryID
	Number    uint64 // from 1
}

// ServerID is the replica as Raft knows it, name/directory/number. It is on disk
// and on the wire.
func (r ID) ServerID() raft.ServerID {
	return raft.ServerID(r.Node + "/" + r.Directory.String() + "/" + strconv.FormatUint(r.Number, 10))
}

// Address is where Raft would look for the replica. The transport goes by the ID
// and finds the node's address at each dial. The library wants addresses in a
// configuration to differ, and a node that lost its disk stands there twice until
// its old replica is out.
func (r ID) Address() raft.ServerAddress { return raft.ServerAddress(r.ServerID()) }

// Configuration is that of a group which this replica alone forms.
func (r ID) Configuration() raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{ID: r.ServerID(), Address: r.Address()}}}
}

// Parse reads the text form of a replica ID and accepts no other
// spelling of the same ID, so that equal IDs are equal strings.
func Parse(id raft.ServerID) (ID, error) {
	parts := strings.Split(string(id), "/")
	if len(parts) != 3 {
		return ID{}, fmt.Errorf("cluster: replica ID %q: want name/directory/number", id)
	}
	if err := ValidateName(parts[0]); err != nil {
		return ID{}, fmt.Errorf("cluster: replica ID %q: %w", id, err)
	}
	directory, err := ParseDirectoryID(parts[1])
	if err != nil {
		return ID{}, fmt.Errorf("cluster: replica ID %q: %w", id, err)
	}
	number, err := strconv.ParseUint(parts[2], 10, 64)
	if err != nil || number == 0 || strconv.FormatUint(number, 10) != parts[2] {
		return ID{}, fmt.Errorf("cluster: replica ID %q: number is not a positive decimal", id)
	}
	return ID{Node: parts[0], Directory: directory, Number: number}, nil
}

// ValidateName keeps node names to what is safe in a replica ID, a DNS label, a
// log line and a file name.
func ValidateName(name string) error {
	if name == "" || len(name) > MaxNameBytes {
		return fmt.Errorf("cluster: node name %q: want 1 to %d characters", name, MaxNameBytes)
	}
	for i := range len(name) {
		c := name[i]
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
		if !letter && (i == 0 || c != '-' && c != '_' && c != '.') {
			return fmt.Errorf("cluster: node name %q: want letters, digits, and after the first also any of -_. in it", name)
		}
	}
	return nil
}
