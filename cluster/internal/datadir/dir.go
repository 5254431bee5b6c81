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
)

// Reasons why a data directory is not opened. None of them changes anything in it.
var (
	// ErrForeignDirectory means that the directory holds files of something else.
	ErrForeignDirectory = errors.New("cluster: not a Holdfast data directory")
	// ErrDirectoryInUse means that another process has the directory open.
	ErrDirectoryInUse = errors.New("cluster: data directory is in use")
	// ErrWrongName means that the directory belongs to a node with another name.
	ErrWrongName = errors.New("cluster: data directory belongs to another node name")
)

// directoryVersion is the newest form of a data directory as a whole.
const directoryVersion = 1

// Names in a data directory.
const (
	IdentityFile = "holdfast.json"
	lockFile     = "LOCK" // locked for as long as a process has the directory open
	pidFile      = "PID"  // of that process, for the error that the next one gives
	ControlDir   = "control"
	LogDir       = "log"
	SnapshotDir  = "snapshots"
	StateDir     = "state"
)

// Identity is what the directory's identity file records.
type Identity struct {
	Version     int    `json:"version"`
	Name        string `json:"name"`
	DirectoryID string `json:"directory_id"`
	// ClusterID is set once the node belongs to a cluster. From then on an empty
	// control group or log is a loss, never a reason to begin again.
	ClusterID string `json:"cluster_id,omitempty"`
	// HeartbeatMS of the cluster, with ClusterID.
	HeartbeatMS int64 `json:"heartbeat_ms,omitempty"`
	// Control is the number of this node's replica of the control group. 0: the first.
	Control uint64 `json:"control,omitempty"`
	// Joining is the cluster that has accepted this node, until ClusterID is set: what
	// is in the directory by then is that cluster's and must get into no other.
	Joining string `json:"joining,omitempty"`
}

// Dir is an open, locked data directory.
type Dir struct {
	// Fixed after Open.
	fs   vfs.FS
	path string
	lock io.Closer
	id   replica.DirectoryID

	mu       sync.Mutex // guards the following field
	identity Identity
}

// Path returns where the directory is.
func (d *Dir) Path() string { return d.path }

// ID returns the random number that the directory was made with.
func (d *Dir) ID() replica.DirectoryID { return d.id }

// Name returns the name of the node whose directory it is.
func (d *Dir) Name() string { return d.Identity().Name }

// Identity returns what the identity file records now.
func (d *Dir) Identity() Identity {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.identity
}

// Open opens the data directory for this process alone, and makes it if
// there is none. A directory of something else, of another version or of another
// node's name is left as it is.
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
		return nil, fmt.Errorf("%w: %s%s: %w; end that process, or give this node a directory of its own", ErrDirectoryInUse,
			path, holder(fsys, d.Join(pidFile)), err)
	}
	d.lock = lock
	if err := d.load(name, defaultName); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return d, nil
}

func (d *Dir) load(name, defaultName string) error {
	// The number only makes an error message better: it need not be durable.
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
	return d.makeParts()
}

// create writes the identity of a new directory.
func (d *Dir) create(name string) error {
	if name == "" {
		return fmt.Errorf("cluster: create data directory %s: a new node needs a name", d.path)
	}
	if _, err := rand.Read(d.id[:]); err != nil {
		return fmt.Errorf("cluster: create data directory %s: %w", d.path, err)
	}
	if err := d.store(Identity{Version: directoryVersion, Name: name, DirectoryID: d.id.String()}); err != nil {
		return err
	}
	return d.makeParts()
}

// makeParts makes the directories of the parts, so that their entries are
// durable before anything durable is written in them.
func (d *Dir) makeParts() error {
	for _, part := range []string{ControlDir, LogDir, StateDir, SnapshotDir} {
		if err := d.fs.MkdirAll(d.Join(part), 0o700); err != nil {
			return fmt.Errorf("cluster: open data directory %s: %w", d.path, err)
		}
	}
	return Sync(d.fs, d.path)
}

// SetClusterID records that the node belongs to that cluster, durably.
func (d *Dir) SetClusterID(id string, heartbeatMS int64) error {
	next := d.Identity()
	next.ClusterID = id
	next.HeartbeatMS = heartbeatMS
	next.Joining = ""
	return d.store(next)
}

// SetJoining records that the cluster has accepted the node, durably.
func (d *Dir) SetJoining(id string, control uint64) error {
	next := d.Identity()
	next.Joining = id
	next.Control = control
	return d.store(next)
}

// store replaces the identity file in one step, if it is another one: a crash leaves the old
// or the new.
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

// Read returns a file of the directory. An error that fs.ErrNotExist is means that there is none.
func (d *Dir) Read(name string) ([]byte, error) { return readFile(d.fs, d.Join(name)) }

// Replace puts a small file in place of the one of that name, durably and in one step: a
// crash leaves the old or the new.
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

// Remove removes a file if it is there.
func (d *Dir) Remove(name string) error {
	if err := d.fs.Remove(d.Join(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Close lets another process use the directory.
func (d *Dir) Close() error {
	err := d.fs.Remove(d.Join(pidFile))
	if err := errors.Join(err, d.lock.Close()); err != nil {
		return fmt.Errorf("cluster: close data directory %s: %w", d.path, err)
	}
	return nil
}

// Join returns the path of a name in the directory.
func (d *Dir) Join(name string) string { return d.fs.PathJoin(d.path, name) }

// decodeIdentity reads the identity file.
func decodeIdentity(data []byte) (Identity, replica.DirectoryID, error) {
	var i Identity
	if err := json.Unmarshal(data, &i); err != nil {
		return Identity{}, replica.DirectoryID{}, fmt.Errorf("cluster: decode %s: %w: %w", IdentityFile, codec.ErrCorrupt, err)
	}
	if i.Version != directoryVersion {
		return Identity{}, replica.DirectoryID{}, fmt.Errorf("cluster: data directory of version %d, this program knows %d: %w",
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

// checkForeign refuses a directory that has files but no identity, unless they
// can be what a crash left while the identity was being made.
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
			return fmt.Errorf("%w: %s holds %q and no %s: give an empty directory", ErrForeignDirectory, path, name, IdentityFile)
		}
	}
	return nil
}

// holder says who has the directory, as far as that can be known.
func holder(fsys vfs.FS, path string) string {
	data, err := readFile(fsys, path)
	pid := strings.TrimSpace(string(data))
	if _, bad := strconv.Atoi(pid); err != nil || bad != nil {
		return ""
	}
	return " (by process " + pid + ")"
}

// makeDirectory makes the directory and those above it, and makes their entries
// durable, so that a power loss does not take the whole tree away.
func makeDirectory(fsys vfs.FS, path string) error {
	var made []string
	for dir := path; ; dir = filepath.Dir(dir) {
		if _, err := fsys.Stat(dir); err == nil {
			break
		} else if !errors.Is(err, fs.ErrNotExist) {
			return cannotMake(path, dir, err)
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
		return cannotMake(path, parent, err)
	}
	for _, dir := range made {
		if err := Sync(fsys, filepath.Dir(dir)); err != nil {
			return err
		}
	}
	return nil
}

// cannotMake says why there can be no data directory at path; parent is what is there of it.
func cannotMake(path, parent string, err error) error {
	why := "choose a path that this process may write to"
	switch {
	case errors.Is(err, syscall.ENOTDIR):
		why = "part of that path is a file"
	case errors.Is(err, fs.ErrNotExist):
		why = "nothing can be made in " + parent
	}
	return fmt.Errorf("cluster: make data directory %s: %s: %w", path, why, err)
}

// Sync makes the entries of a directory durable: which files it has, not what is in them.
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

// WriteFile writes a file again and makes its content durable; its entry in the
// directory is not.
func WriteFile(fsys vfs.FS, path string, data []byte) error {
	f, err := fsys.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Sync(), f.Close())
}

// maxSmallFile bounds what readFile takes, in bytes.
const maxSmallFile = 1 << 20

func readFile(fsys vfs.FS, path string) ([]byte, error) {
	f, err := fsys.Open(path)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(f, maxSmallFile))
	return data, errors.Join(err, f.Close())
}
