package control

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

// savedTablePath holds the newest table that this node has used to open or delete replicas.
//
// After a restart, Raft replays the log from the last snapshot, which produces a series of outdated
// tables. One of them may still list a shard's founding replica, which this node has since deleted.
// Opening that replica would bootstrap the shard a second time. A node therefore saves each table
// before using it and never uses an older one. Replay needs a control leader, so the saved table
// also lets the node start when there is none.
const savedTablePath = datadir.ControlDir + "/table.json"

// savedMetadataPath holds the cluster metadata, which is at least as new as the saved table. A
// separate file avoids rewriting it with the table, which can change hundreds of times per second.
const savedMetadataPath = datadir.ControlDir + "/documents.json"

// LoadTable returns the saved table with its metadata, or nil if there is none.
func LoadTable(d *datadir.Dir) (*table.Table, error) {
	data, err := d.Read(savedTablePath)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil //nolint:nilnil // there is none
	}
	if err != nil {
		return nil, fmt.Errorf("cluster: read %s: %w", d.Join(savedTablePath), err)
	}
	t, err := table.Decode(data)
	if err == nil && !t.Formed() {
		err = codec.ErrCorrupt
	}
	if err != nil {
		return nil, fmt.Errorf("cluster: read %s: %w", d.Join(savedTablePath), err)
	}
	t.Metadata, err = loadMetadata(d)
	return t, err
}

func loadMetadata(d *datadir.Dir) (metadata table.MetadataSet, err error) {
	data, err := d.Read(savedMetadataPath)
	if errors.Is(err, fs.ErrNotExist) {
		return metadata, nil
	}
	if err == nil {
		if err = json.Unmarshal(data, &metadata); err != nil {
			err = fmt.Errorf("%w: %w", codec.ErrCorrupt, err)
		}
	}
	if err != nil {
		return metadata, fmt.Errorf("cluster: read %s: %w", d.Join(savedMetadataPath), err)
	}
	return metadata, nil
}

// SaveTable durably saves t without its metadata. Call it before opening or deleting replicas.
func SaveTable(d *datadir.Dir, t *table.Table) error {
	placed := *t
	placed.Metadata = table.MetadataSet{}
	data, err := placed.Encode()
	if err != nil {
		return err
	}
	if err := d.Replace(savedTablePath, data); err != nil {
		return fmt.Errorf("cluster: save cluster table: %w", err)
	}
	return nil
}

// SaveMetadata durably saves a table's metadata. Call it before SaveTable.
func SaveMetadata(d *datadir.Dir, metadata table.MetadataSet) error {
	data, err := json.Marshal(metadata)
	if err == nil {
		err = d.Replace(savedMetadataPath, data)
	}
	if err != nil {
		return fmt.Errorf("cluster: save metadata: %w", err)
	}
	return nil
}
