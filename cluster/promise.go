package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
)

// promiseFile holds the promise of a node that has no cluster yet.
const promiseFile = "promise.json"

const promiseVersion = 1

// ErrPromiseLost means that this node promised to join the cluster of a node that has since lost
// its data directory. The wrapping error names the file to delete.
var ErrPromiseLost = errors.New("cluster: promised to join the cluster of a node that has lost its data directory")

// bootstrapPromise names the candidate whose cluster this node will join. A node promises only
// once, so two new clusters never share a node.
type promise struct {
	Version   int    `json:"version"`
	Node      string `json:"node"`
	Directory string `json:"directory"`
	// Asked is set on a candidate's promise to itself once peers may have promised too. Until then
	// the candidate may withdraw in favor of another.
	Asked bool `json:"asked,omitempty"`
}

type promiseRequest struct {
	Node      string `json:"node"`
	Directory string `json:"directory"`
}

// promiseResponse names either the responder's cluster or the holder of its promise, which need not
// be the requester.
type promiseAnswer struct {
	ClusterID string `json:"cluster_id,omitempty"`
	Node      string `json:"node,omitempty"`
	Directory string `json:"directory,omitempty"`
}

// promiseStore persists this node's promise.
type promises struct {
	dir    *datadir.Dir
	faults fault.Set

	mu   sync.Mutex // guards the following field, and the file
	made promise    // zero if there is none
}

func openPromises(dir *datadir.Dir, f fault.Set) (*promises, error) {
	p := &promises{dir: dir, faults: f}
	data, err := dir.Read(promiseFile)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err == nil {
		p.made, err = decodePromise(data)
	}
	if err != nil {
		return nil, fmt.Errorf("cluster: read promise %s: %w", dir.Join(promiseFile), err)
	}
	return p, nil
}

func decodePromise(data []byte) (promise, error) {
	var made promise
	if err := json.Unmarshal(data, &made); err != nil {
		return promise{}, fmt.Errorf("%w: %w", codec.ErrCorrupt, err)
	}
	if made.Version != promiseVersion {
		return promise{}, fmt.Errorf("version %d: %w", made.Version, codec.ErrUnknownVersion)
	}
	if _, err := replica.ParseDirectoryID(made.Directory); err != nil {
		return promise{}, fmt.Errorf("%w: %w", codec.ErrCorrupt, err)
	}
	if err := replica.ValidateName(made.Node); err != nil {
		return promise{}, fmt.Errorf("%w: %w", codec.ErrCorrupt, err)
	}
	return made, nil
}

func (p *promises) now() promise {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.made
}

// grant gives the promise to the requester if this node has made none or can still withdraw its own
// candidacy. It returns the promise now in force, which is durable.
func (p *promises) give(q promiseRequest) (promise, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	free := p.made.Node == "" || p.mineLocked() && !p.made.Asked
	if !free && !p.faults.Has(fault.PromiseAll) {
		return p.made, nil
	}
	next := promise{Version: promiseVersion, Node: q.Node, Directory: q.Directory}
	if _, err := replica.ParseDirectoryID(q.Directory); err != nil {
		return promise{}, err
	}
	if err := replica.ValidateName(q.Node); err != nil {
		return promise{}, err
	}
	err := p.storeLocked(next)
	return p.made, err
}

// promiseSelf makes this node a candidate and reports true, unless it has promised another node.
// asked must be true before any peer is asked.
func (p *promises) stand(asked bool) (bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.made.Node != "" && !p.mineLocked() {
		return false, nil
	}
	next := promise{Version: promiseVersion, Node: p.dir.Name(), Directory: p.dir.Identity().DirectoryID, Asked: asked}
	if next == p.made {
		return true, nil
	}
	return true, p.storeLocked(next)
}

// remove deletes the promise after the node has joined a cluster.
func (p *promises) keep() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.dir.Remove(promiseFile); err != nil {
		return fmt.Errorf("cluster: remove promise: %w", err)
	}
	p.made = promise{}
	return nil
}

func (p *promises) mineLocked() bool {
	return p.made.Node == p.dir.Name() && p.made.Directory == p.dir.Identity().DirectoryID
}

func (p *promises) storeLocked(next promise) error {
	data, err := json.Marshal(next)
	if err != nil {
		return fmt.Errorf("cluster: encode promise: %w", err)
	}
	if err := p.dir.Replace(promiseFile, append(data, '\n')); err != nil {
		return fmt.Errorf("cluster: store promise: %w", err)
	}
	p.made = next
	return nil
}
