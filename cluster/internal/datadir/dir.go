package datadir

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/internal/draft"
)

// Errors returned by Open. The directory's data is left unchanged.
var (
	// ErrForeignDirectory means that the directory contains unrelated files.
	ErrForeignDirectory = errors.New("cluster: not a Holdfast data directory")
	// ErrDirectoryInUse means that another process has the directory open.
	ErrDirectoryInUse = errors.New("cluster: data directory is in use")
	// ErrWrongName means that the directory belongs to a node with another name.
	ErrWrongName = errors.New("cluster: data directory belongs to another node name")
)

// directoryVersion is the version of the directory layout.
const directoryVersion = 1

// Names in a data directory.
const (
	IdentityFile = "holdfast.json"
	lockFile     = "LOCK" // locked while a process has the directory open
	pidFile      = "PID"  // holds that process's ID, for the message of ErrDirectoryInUse
	ControlDir   = "control"
	LogDir       = "log"
	SnapshotDir  = "snapshots"
	StateDir     = "state"
)

// Identity is the content of IdentityFile.
type Identity struct {
	Version     int    `json:"version"`
	Draft       int    `json:"draft"`
	Name        string `json:"name"`
	DirectoryID string `json:"directory_id"`
	// ClusterID is set once the node belongs to a cluster. From then on, an empty control group or
	// log means data loss.
	ClusterID string `json:"cluster_id,omitempty"`
	// HeartbeatMS is the cluster's heartbeat timeout. It is set with ClusterID.
	HeartbeatMS int64 `json:"heartbeat_ms,omitempty"`
	// Control is the node's replica number in the control group, or 0 if it formed an empty cluster.
	Control uint64 `json:"control,omitempty"`
	// Joining is the ID of the cluster that accepted this node. It is cleared once ClusterID is
	// set. It prevents a node with partially replicated data from joining a different cluster.
	Joining string `json:"joining,omitempty"`
	// Seeding is set while the node forms a cluster from existing data, and StateDir may therefore be
	// incomplete. It is cleared once ClusterID is set.
	Seeding bool `json:"seeding,omitempty"`
	// Replaces is the number of a control replica that the node has discarded. It is cleared once
	// the node has a new one and has matched its shard replicas to the new table.
	Replaces uint64 `json:"replaces,omitempty"`
	// Epoch is the cluster epoch that the node belongs to. It is set with ClusterID.
	Epoch    replica.Epoch `json:"epoch,omitzero"`
	Recovery RecoveryPhase `json:"recovery,omitempty"`
}

// RecoveryPhase is the progress of a recovery of the directory. It is empty once the node has
// started again.
type RecoveryPhase string

const (
	// RecoveryBegun means that the control group may be incomplete, so the node must not start.
	RecoveryBegun RecoveryPhase = "begun"
	// RecoveryDone means that Identity.Epoch is the epoch that the recovery has started.
	RecoveryDone RecoveryPhase = "done"
)

// Dir is an open, locked data directory.
type Dir struct {
	// Immutable after Open.
	fs   vfs.FS
	path string
	lock io.Closer
	id   replica.DirectoryID

	mu       sync.Mutex // guards the following field
	identity Identity
}

// Path returns the directory's path.
func (d *Dir) Path() string { return d.path }

// ID returns the directory's random ID.
func (d *Dir) ID() replica.DirectoryID { return d.id }

// Name returns the node name.
func (d *Dir) Name() string { return d.Identity().Name }

// Identity returns the current identity.
func (d *Dir) Identity() Identity {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.identity
}

// Open locks the data directory, creating it if necessary. It fails if the directory has unrelated
// files, an unsupported version or another node's name.
func Open(fsys vfs.FS, path, name, defaultName string) (*Dir, error) {
	if err := makeDirectory(fsys, path); err != nil {
		return nil, err
	}
	if err := checkForeign(fsys, path); err != nil {
		return nil, err
	}
	d := &Dir{fs: fsys, path: path}
	lock, err := fsys.Lock(d.Join(lockFile))
	if err != nil {
		return nil, fmt.Errorf("%w: %s%s: %w; stop that process or use another directory", ErrDirectoryInUse,
			path, lockHolder(fsys, d.Join(pidFile)), err)
	}
	d.lock = lock
	if err := d.load(name, defaultName); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return d, nil
}

func (d *Dir) load(name, defaultName string) error {
	if err := WriteFile(d.fs, d.Join(pidFile), []byte(strconv.Itoa(os.Getpid())+"\n")); err != nil {
		return fmt.Errorf("cluster: open data directory %s: %w", d.path, err)
	}
	data, err := d.Read(IdentityFile)
	if errors.Is(err, fs.ErrNotExist) {
		return d.create(cmp.Or(name, defaultName))
	}
	if err != nil {
		return fmt.Errorf("cluster: open data directory %s: %w", d.path, err)
	}
	d.identity, d.id, err = decodeIdentity(data)
	if err != nil {
		return fmt.Errorf("cluster: open data directory %s: %w", d.path, err)
	}
	if name != "" && name != d.identity.Name {
		return fmt.Errorf("%w: %s belongs to %q, not to %q", ErrWrongName, d.path, d.identity.Name, name)
	}
	return d.makeSubdirs()
}

func (d *Dir) create(name string) error {
	if name == "" {
		return fmt.Errorf("cluster: create data directory %s: a new node needs a name", d.path)
	}
	if _, err := rand.Read(d.id[:]); err != nil {
		return fmt.Errorf("cluster: create data directory %s: %w", d.path, err)
	}
	if err := d.store(Identity{Version: directoryVersion, Draft: draft.Number, Name: name, DirectoryID: d.id.String()}); err != nil {
		return err
	}
	return d.makeSubdirs()
}

// makeSubdirs creates and syncs the subdirectories before anything is written to them.
func (d *Dir) makeSubdirs() error {
	for _, part := range []string{ControlDir, LogDir, StateDir, SnapshotDir} {
		if err := d.fs.MkdirAll(d.Join(part), 0o700); err != nil {
			return fmt.Errorf("cluster: open data directory %s: %w", d.path, err)
		}
	}
	return Sync(d.fs, d.path)
}

// SetClusterID durably records the node's cluster.
func (d *Dir) SetClusterID(id string, heartbeatMS int64, epoch replica.Epoch) error {
	next := d.Identity()
	next.Epoch = epoch
	next.ClusterID = id
	next.HeartbeatMS = heartbeatMS
	next.Joining = ""
	next.Seeding = false
	return d.store(next)
}

// SetSeeding durably records Identity.Seeding and the node's replica number in the control group.
func (d *Dir) SetSeeding(seeding bool, control uint64) error {
	next := d.Identity()
	next.Seeding = seeding
	next.Control = control
	return d.store(next)
}

// ClearState durably empties StateDir.
func (d *Dir) ClearState() error {
	if err := d.fs.RemoveAll(d.Join(StateDir)); err != nil {
		return fmt.Errorf("cluster: empty %s: %w", d.Join(StateDir), err)
	}
	return d.makeSubdirs()
}

// SetJoining durably records that a cluster has accepted the node.
func (d *Dir) SetJoining(id string, control uint64) error {
	next := d.Identity()
	next.Joining = id
	next.Control = control
	return d.store(next)
}

// BeginRejoin durably records that the node discards the control replica with the given number and
// must join its cluster again.
func (d *Dir) BeginRejoin(control uint64) error {
	next := d.Identity()
	next.Joining = next.ClusterID
	next.Replaces = control
	return d.store(next)
}

// EndRejoin undoes BeginRejoin.
func (d *Dir) EndRejoin() error {
	next := d.Identity()
	next.Joining = ""
	next.Replaces = 0
	return d.store(next)
}

// BeginRecovery durably records that the directory is being changed for the given epoch.
func (d *Dir) BeginRecovery(epoch replica.Epoch) error {
	next := d.Identity()
	next.Recovery = RecoveryBegun
	next.Epoch.Number = epoch.Number - 1
	next.Joining = ""
	next.Replaces = 0
	return d.store(next)
}

// SetRecovered durably records the result of a recovery.
func (d *Dir) SetRecovered(epoch replica.Epoch, control uint64) error {
	next := d.Identity()
	next.Recovery = RecoveryDone
	next.Epoch = epoch
	next.Control = control
	return d.store(next)
}

// EndRecovery durably records that the node has started in its epoch.
func (d *Dir) EndRecovery() error {
	next := d.Identity()
	next.Recovery = ""
	return d.store(next)
}

// store atomically replaces the identity file, unless the identity is unchanged.
func (d *Dir) store(next Identity) error {
	if next == d.Identity() {
		return nil
	}
	data, err := json.MarshalIndent(next, "", "\t")
	if err != nil {
		return fmt.Errorf("cluster: encode identity: %w", err)
	}
	if err := d.Replace(IdentityFile, append(data, '\n')); err != nil {
		return fmt.Errorf("cluster: store identity in %s: %w", d.path, err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.identity = next
	return nil
}

// Read returns the content of a file. If there is none, the error wraps fs.ErrNotExist.
func (d *Dir) Read(name string) ([]byte, error) { return readFile(d.fs, d.Join(name)) }

// Replace writes a file atomically and durably.
func (d *Dir) Replace(name string, data []byte) error {
	path := d.Join(name)
	if err := WriteFile(d.fs, path+".tmp", data); err != nil {
		return err
	}
	if err := d.fs.Rename(path+".tmp", path); err != nil {
		return err
	}
	return Sync(d.fs, d.fs.PathDir(path))
}

// Remove removes a file if it exists.
func (d *Dir) Remove(name string) error {
	if err := d.fs.Remove(d.Join(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Close unlocks the directory.
func (d *Dir) Close() error {
	err := d.fs.Remove(d.Join(pidFile))
	if err := errors.Join(err, d.lock.Close()); err != nil {
		return fmt.Errorf("cluster: close data directory %s: %w", d.path, err)
	}
	return nil
}

// Join returns the path of a name in the directory.
func (d *Dir) Join(name string) string { return d.fs.PathJoin(d.path, name) }

func decodeIdentity(data []byte) (Identity, replica.DirectoryID, error) {
	var i Identity
	if err := json.Unmarshal(data, &i); err != nil {
		return Identity{}, replica.DirectoryID{}, fmt.Errorf("cluster: decode %s: %w: %w", IdentityFile, codec.ErrCorrupt, err)
	}
	if err := draft.Check(i.Draft); err != nil {
		return Identity{}, replica.DirectoryID{}, fmt.Errorf("%w: use that build or an empty directory", err)
	}
	if i.Version != directoryVersion {
		return Identity{}, replica.DirectoryID{}, fmt.Errorf("cluster: data directory has version %d, this program supports %d: %w",
			i.Version, directoryVersion, codec.ErrUnknownVersion)
	}
	if err := replica.ValidateName(i.Name); err != nil {
		return Identity{}, replica.DirectoryID{}, fmt.Errorf("cluster: decode %s: %w: %w", IdentityFile, codec.ErrCorrupt, err)
	}
	id, err := replica.ParseDirectoryID(i.DirectoryID)
	if err != nil {
		return Identity{}, replica.DirectoryID{}, fmt.Errorf("cluster: decode %s: %w: %w", IdentityFile, codec.ErrCorrupt, err)
	}
	return i, id, nil
}

// checkForeign rejects a non-empty directory that has no identity file. It tolerates the files that
// a crash while creating the directory can leave behind.
func checkForeign(fsys vfs.FS, path string) error {
	names, err := fsys.List(path)
	if err != nil {
		return fmt.Errorf("cluster: open data directory %s: %w", path, err)
	}
	slices.Sort(names)
	if slices.Contains(names, IdentityFile) {
		return nil
	}
	for _, name := range names {
		switch name {
		case lockFile, pidFile, IdentityFile + ".tmp", "lost+found":
		default:
			return fmt.Errorf("%w: %s holds %q and no %s: use an empty directory", ErrForeignDirectory, path, name, IdentityFile)
		}
	}
	return nil
}

func lockHolder(fsys vfs.FS, path string) string {
	data, err := readFile(fsys, path)
	pid := strings.TrimSpace(string(data))
	if _, bad := strconv.Atoi(pid); err != nil || bad != nil {
		return ""
	}
	return " (by process " + pid + ")"
}

// makeDirectory creates the directory and its parents, and syncs their entries so that they survive
// a power loss.
func makeDirectory(fsys vfs.FS, path string) error {
	var made []string
	for dir := path; ; dir = filepath.Dir(dir) {
		if _, err := fsys.Stat(dir); err == nil {
			break
		} else if !errors.Is(err, fs.ErrNotExist) {
			return mkdirError(path, dir, err)
		}
		made = append(made, dir)
		if dir == filepath.Dir(dir) {
			break
		}
	}
	if err := fsys.MkdirAll(path, 0o700); err != nil {
		parent := path
		if len(made) > 0 {
			parent = filepath.Dir(made[len(made)-1])
		}
		return mkdirError(path, parent, err)
	}
	for _, dir := range made {
		if err := Sync(fsys, filepath.Dir(dir)); err != nil {
			return err
		}
	}
	return nil
}

// mkdirError explains why path cannot be created. parent is its deepest existing ancestor.
func mkdirError(path, parent string, err error) error {
	why := "choose a path that this process may write to"
	switch {
	case errors.Is(err, syscall.ENOTDIR):
		why = "part of that path is a file"
	case errors.Is(err, fs.ErrNotExist):
		why = "cannot create directories in " + parent
	}
	return fmt.Errorf("cluster: make data directory %s: %s: %w", path, why, err)
}

// Sync makes a directory's entries durable, but not the contents of its files.
func Sync(fsys vfs.FS, path string) error {
	dir, err := fsys.OpenDir(path)
	if err != nil {
		return fmt.Errorf("cluster: sync directory %s: %w", path, err)
	}
	if err := errors.Join(dir.Sync(), dir.Close()); err != nil {
		return fmt.Errorf("cluster: sync directory %s: %w", path, err)
	}
	return nil
}

// WriteFile writes and syncs a file. It does not sync the directory entry.
func WriteFile(fsys vfs.FS, path string, data []byte) error {
	f, err := fsys.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Sync(), f.Close())
}

func readFile(fsys vfs.FS, path string) ([]byte, error) {
	f, err := fsys.Open(path)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(f)
	return data, errors.Join(err, f.Close())
}
