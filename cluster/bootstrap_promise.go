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

// promiseFile stores a node's bootstrapPromise until the node has joined a cluster.
const promiseFile = "promise.json"

const promiseVersion = 1

// ErrPromiseLost means that this node promised to join the cluster of a node that has since lost
// its data directory. The wrapping error names the file to delete.
var ErrPromiseLost = errors.New("cluster: promised to join the cluster of a node that has lost its data directory")

// bootstrapPromise names the candidate whose cluster this node will join. A node promises only
// once, so two new clusters never share a node.
type bootstrapPromise struct {
	Version   int    `json:"version"`
	Node      string `json:"node"`
	Directory string `json:"directory"`
	// Asked is set once this node is a candidate and may have received promises from peers. Until
	// then the node may withdraw in favor of another candidate.
	Asked bool `json:"asked,omitempty"`
}

type promiseRequest struct {
	Node      string `json:"node"`
	Directory string `json:"directory"`
}

// promiseResponse names the responder's cluster, if it has one. Otherwise it names the candidate
// that the responder has promised to join, which need not be the requester.
type promiseResponse struct {
	ClusterID string `json:"cluster_id,omitempty"`
	Node      string `json:"node,omitempty"`
	Directory string `json:"directory,omitempty"`
}

type promiseStore struct {
	dir    *datadir.Dir
	faults fault.Set

	mu      sync.Mutex       // guards the following field, and the file
	promise bootstrapPromise // zero if there is none
}

func openPromiseStore(dir *datadir.Dir, f fault.Set) (*promiseStore, error) {
	p := &promiseStore{dir: dir, faults: f}
	data, err := dir.Read(promiseFile)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err == nil {
		p.promise, err = decodePromise(data)
	}
	if err != nil {
		return nil, fmt.Errorf("cluster: read promise %s: %w", dir.Join(promiseFile), err)
	}
	return p, nil
}

func decodePromise(data []byte) (bootstrapPromise, error) {
	var promise bootstrapPromise
	if err := json.Unmarshal(data, &promise); err != nil {
		return bootstrapPromise{}, fmt.Errorf("%w: %w", codec.ErrCorrupt, err)
	}
	if promise.Version != promiseVersion {
		return bootstrapPromise{}, fmt.Errorf("version %d: %w", promise.Version, codec.ErrUnknownVersion)
	}
	if _, err := replica.ParseDirectoryID(promise.Directory); err != nil {
		return bootstrapPromise{}, fmt.Errorf("%w: %w", codec.ErrCorrupt, err)
	}
	if err := replica.ValidateName(promise.Node); err != nil {
		return bootstrapPromise{}, fmt.Errorf("%w: %w", codec.ErrCorrupt, err)
	}
	return promise, nil
}

func (p *promiseStore) current() bootstrapPromise {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.promise
}

// grant promises to join the requester's cluster, unless this node has already given its promise.
// In both cases it returns the node's current promise, which is on disk by then.
func (p *promiseStore) grant(req promiseRequest) (bootstrapPromise, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	free := p.promise.Node == "" || p.isCandidateLocked() && !p.promise.Asked
	if !free && !p.faults.Has(fault.PromiseAll) {
		return p.promise, nil
	}
	next := bootstrapPromise{Version: promiseVersion, Node: req.Node, Directory: req.Directory}
	if _, err := replica.ParseDirectoryID(req.Directory); err != nil {
		return bootstrapPromise{}, err
	}
	if err := replica.ValidateName(req.Node); err != nil {
		return bootstrapPromise{}, err
	}
	err := p.storeLocked(next)
	return p.promise, err
}

// promiseSelf makes this node a candidate and returns true, unless it has promised to join another
// node. A candidate must call promiseSelf(true) before it requests a promise from any peer.
func (p *promiseStore) promiseSelf(asked bool) (bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.promise.Node != "" && !p.isCandidateLocked() {
		return false, nil
	}
	next := bootstrapPromise{Version: promiseVersion, Node: p.dir.Name(), Directory: p.dir.Identity().DirectoryID, Asked: asked}
	if next == p.promise {
		return true, nil
	}
	return true, p.storeLocked(next)
}

func (p *promiseStore) remove() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.dir.Remove(promiseFile); err != nil {
		return fmt.Errorf("cluster: remove promise: %w", err)
	}
	p.promise = bootstrapPromise{}
	return nil
}

func (p *promiseStore) isCandidateLocked() bool {
	return p.promise.Node == p.dir.Name() && p.promise.Directory == p.dir.Identity().DirectoryID
}

func (p *promiseStore) storeLocked(next bootstrapPromise) error {
	data, err := json.Marshal(next)
	if err != nil {
		return fmt.Errorf("cluster: encode promise: %w", err)
	}
	if err := p.dir.Replace(promiseFile, append(data, '\n')); err != nil {
		return fmt.Errorf("cluster: store promise: %w", err)
	}
	p.promise = next
	return nil
}
