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

// appliedPath, in the data directory, has the newest table by which
// this node has acted.
//
// After a start the library applies nothing before a leader says how much is
// committed, and then everything since the last snapshot once more. Acting on what
// there is by then could found a shard's group a second time, whose first replica
// this node has long thrown away. So a table is written down before the node acts on
// it, and the node never acts on an older one; and it can start while the
// control group has no leader at all.
const appliedPath = datadir.ControlDir + "/table.json"

// documentsPath, in the data directory, has the documents of that table or a later one. They
// are apart because the table may change hundreds of times a second.
const documentsPath = datadir.ControlDir + "/documents.json"

// recall returns the table by which an earlier start has acted, or nil.
func recall(d *datadir.Dir) (*table.Table, error) {
	data, err := d.Read(appliedPath)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil //nolint:nilnil // there is none
	}
	if err != nil {
		return nil, fmt.Errorf("cluster: read %s: %w", d.Join(appliedPath), err)
	}
	t, err := table.Decode(data)
	if err == nil && !t.Formed() {
		err = codec.ErrCorrupt
	}
	if err != nil {
		return nil, fmt.Errorf("cluster: read %s: %w", d.Join(appliedPath), err)
	}
	t.Documents, err = recallDocuments(d)
	return t, err
}

func recallDocuments(d *datadir.Dir) (documents table.Documents, err error) {
	data, err := d.Read(documentsPath)
	if errors.Is(err, fs.ErrNotExist) {
		return documents, nil
	}
	if err == nil {
		if err = json.Unmarshal(data, &documents); err != nil {
			err = fmt.Errorf("%w: %w", codec.ErrCorrupt, err)
		}
	}
	if err != nil {
		return documents, fmt.Errorf("cluster: read %s: %w", d.Join(documentsPath), err)
	}
	return documents, nil
}

// StoreTable writes down, durably, by which table this node is about to act.
func StoreTable(d *datadir.Dir, t *table.Table) error {
	placed := *t
	placed.Documents = table.Documents{}
	data, err := placed.Encode()
	if err != nil {
		return err
	}
	if err := d.Replace(appliedPath, data); err != nil {
		return fmt.Errorf("cluster: store the table: %w", err)
	}
	return nil
}

// StoreDocuments writes down the documents of a table by which this node is about to act.
func StoreDocuments(d *datadir.Dir, documents table.Documents) error {
	data, err := json.Marshal(documents)
	if err == nil {
		err = d.Replace(documentsPath, data)
	}
	if err != nil {
		return fmt.Errorf("cluster: store the documents: %w", err)
	}
	return nil
}
