package replica

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"
)

// MaxNameBytes is the maximum length of a node name.
const MaxNameBytes = 64

// DirectoryID is a random ID created with each data directory. It distinguishes a node that lost
// its disk from its predecessor of the same name.
type DirectoryID [8]byte

// String returns 16 hex digits.
func (d DirectoryID) String() string { return hex.EncodeToString(d[:]) }

// ParseDirectoryID parses exactly the format of DirectoryID.String.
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

// ID identifies one replica of one group. The control group assigns Number and never reuses it.
type ID struct {
	Node      string
	Directory DirectoryID
	Number    uint64 // from 1
}

// ServerID returns the Raft server ID, name/directory/number. It is part of the disk and wire
// formats.
func (r ID) ServerID() raft.ServerID {
	return raft.ServerID(r.Node + "/" + r.Directory.String() + "/" + strconv.FormatUint(r.Number, 10))
}

// Address returns the ID as a placeholder address; the transport resolves the real one at each
// dial. The node's address would not do, because Raft requires a unique address per replica. A node
// that lost its disk appears twice in a configuration until its old replica is removed.
func (r ID) Address() raft.ServerAddress { return raft.ServerAddress(r.ServerID()) }

// Configuration returns a Raft configuration with r as the only voter.
func (r ID) Configuration() raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{ID: r.ServerID(), Address: r.Address()}}}
}

// Parse parses a server ID. It accepts only the canonical form, so that equal IDs are equal
// strings.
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

// ValidateName checks that a node name is safe to use in replica IDs, logs and file names.
func ValidateName(name string) error {
	if name == "" || len(name) > MaxNameBytes {
		return fmt.Errorf("cluster: node name %q: want 1 to %d characters", name, MaxNameBytes)
	}
	for i := range len(name) {
		c := name[i]
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
		if !letter && (i == 0 || c != '-' && c != '_' && c != '.') {
			return fmt.Errorf("cluster: node name %q: want a letter or digit followed by letters, digits, '-', '_' or '.'", name)
		}
	}
	return nil
}
