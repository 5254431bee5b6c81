package inspect

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/objectadmin"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/peers"
)

const (
	// Limits on the concurrent operations of a node. Those that run SQL or transfer a whole object are heavy.
	maxHeavy = 4
	maxLight = 16
)

// Operation is an operation on one object. Its value is the path to which a node forwards it, and
// is part of the peer protocol.
type Operation string

// The operations.
const (
	OpShow      Operation = "/object/show"
	OpErrors    Operation = "/object/errors"
	OpKeys      Operation = "/object/keys"
	OpValue     Operation = "/object/value"
	OpChannels  Operation = "/object/channels"
	OpEvict     Operation = "/object/evict"
	OpDelete    Operation = "/object/delete"
	OpExport    Operation = "/object/export"
	OpImport    Operation = "/sql/restore" // see [objectadmin.Admin.Restore]
	OpSQLTables Operation = "/sql/tables"
	OpSQLQuery  Operation = "/sql/query"
	OpSQLExport Operation = "/sql/export"
	OpSQLImport Operation = "/sql/import"

	OpCalls        Operation = "/object/calls"
	OpRetryCalls   Operation = "/object/retry-calls"
	OpDiscardCalls Operation = "/object/discard-calls"
)

// Config configures a Service.
type Config struct {
	Host    *host.Host
	Admin   *objectadmin.Admin
	Store   *store.Store
	Members peers.MembershipView
	Owners  link.OwnerResolver
	Peers   *peers.AdminRPC // nil on a single node
	Log     *slog.Logger
	// Context returns a child context that is canceled at shutdown. Operations must stop then,
	// because the Store cannot close while their snapshots are open.
	Context func(context.Context) (context.Context, context.CancelFunc)
	// Spool copies an upload for a shard to a temporary file, which is removed when it is closed.
	Spool func(shard placement.ShardID, content io.Reader, size int64) (io.ReadCloser, error)
	// FormatScriptValue is nil if the program has no JavaScript engine. Such values are then shown as bytes.
	FormatScriptValue ValueFormatter
}

// Service runs the operations of one node.
type Service struct {
	cfg          Config
	heavy, light chan struct{} // semaphores
}

// New returns a service and registers its peer handlers. Call it before Peers.Serve.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, heavy: make(chan struct{}, maxHeavy), light: make(chan struct{}, maxLight)}
	if cfg.Peers == nil {
		return s
	}
	forwarded := admin.Handler(func(r *http.Request) (any, error) {
		target, err := peers.TargetOf(r, cfg.Host)
		return s.local(target, Operation(r.URL.Path)), err
	}, cfg.Log)
	cfg.Peers.Handle("POST /sql/{operation}", forwarded)
	cfg.Peers.Handle("/object/{operation}", forwarded)
	cfg.Peers.Handle("GET "+dumpPath, admin.Handler(func(*http.Request) (any, error) {
		return s.limit(s.heavy, func(w http.ResponseWriter, r *http.Request) error { return s.writePage(r.Context(), w, r.URL.Query()) }), nil
	}, cfg.Log))
	handleQuery(s, callsPath, s.oldestLocal)
	handleQuery(s, namesPath, s.namesLocal)
	handleQuery(s, dataPath, s.dataLocal)
	handleQuery(s, topPath, s.topLocal)
	handleQuery(s, existsPath, s.viewQuery(view.exists))
	handleQuery(s, knownPath, s.viewQuery(view.known))
	return s
}

// local runs an operation on an object that this node owns.
func (s *Service) local(target record.Target, operation Operation) admin.StreamingResult {
	read := func(slots chan struct{}, do readOperation) admin.StreamingResult {
		return s.limit(slots, func(w http.ResponseWriter, r *http.Request) error {
			return s.withView(r.Context(), target, func(v view) error { return do(w, r, v) })
		})
	}
	write := func(slots chan struct{}, do func(http.ResponseWriter, *http.Request, record.Target) error) admin.StreamingResult {
		return s.limit(slots, func(w http.ResponseWriter, r *http.Request) error {
			if s.cfg.Admin.Protected(target) {
				return errorResponse(http.StatusForbidden, "protected", "The objects of this class cannot be deleted or overwritten.")
			}
			return do(w, r, target)
		})
	}
	switch operation {
	case OpShow:
		return read(s.light, existing(s.show))
	case OpErrors:
		return read(s.light, s.listErrors)
	case OpKeys:
		return read(s.light, existing(listKeys))
	case OpValue:
		return read(s.light, existing(getValue))
	case OpChannels:
		return read(s.light, existing(s.listChannels))
	case OpEvict:
		return read(s.light, existing(s.evict))
	case OpDelete:
		return write(s.light, s.deleteObject)
	case OpExport:
		return read(s.heavy, exportObject)
	case OpImport:
		return write(s.heavy, s.importObject)
	case OpCalls:
		return s.limit(s.light, func(w http.ResponseWriter, r *http.Request) error { return s.listCalls(w, r, target) })
	case OpRetryCalls, OpDiscardCalls:
		return s.limit(s.light, s.changeCalls(target, operation == OpDiscardCalls))
	case OpSQLTables:
		return read(s.heavy, s.onDatabase(tables))
	case OpSQLQuery:
		return read(s.heavy, s.onDatabase(query))
	case OpSQLExport:
		return read(s.heavy, s.onDatabase(export))
	case OpSQLImport:
		return write(s.heavy, s.importFile)
	default:
		return func(http.ResponseWriter, *http.Request) error { return olderOwner() }
	}
}

func olderOwner() error {
	return errorResponse(http.StatusServiceUnavailable, "unavailable",
		"The object's owner runs an older release that lacks this operation. Try again when the upgrade is complete.")
}

// Object runs an operation on the object's owner.
func (s *Service) Object(target record.Target, operation Operation) admin.StreamingResult {
	return func(w http.ResponseWriter, r *http.Request) error {
		owner, err := s.owner(r.Context(), target.ID)
		switch {
		case err != nil:
			return unavailable(err)
		case owner.Local:
			return s.local(target, operation)(w, r)
		}
		ctx, cancel := s.cfg.Context(r.Context())
		defer cancel()
		response, err := s.cfg.Peers.Forward(r.WithContext(ctx), owner.Node, string(operation), target)
		switch {
		case err != nil && operation == OpDelete:
			return deletionUnknown(err)
		case err != nil && (operation == OpRetryCalls || operation == OpDiscardCalls):
			return callsUnknown(err)
		case err != nil && (operation == OpImport || operation == OpSQLImport):
			return errorResponse(http.StatusServiceUnavailable, "outcome_unknown",
				"The import was interrupted: %v. The object has either its old data or all of the new data; check before you retry.", err)
		case err != nil:
			return unavailable(err)
		}
		defer response.Body.Close()
		if response.StatusCode == http.StatusNotFound && response.Header.Get("Content-Type") != "application/json" {
			return olderOwner()
		}
		w.Header().Set("Content-Type", response.Header.Get("Content-Type"))
		w.WriteHeader(response.StatusCode)
		_, err = io.Copy(w, response.Body)
		return err
	}
}

// owner waits up to link.OwnerWait for the object to have an owner.
func (s *Service) owner(ctx context.Context, object actor.ID) (link.ShardOwner, error) {
	limit := time.NewTimer(link.OwnerWait)
	defer limit.Stop()
	for {
		owner, ok, changed := s.cfg.Owners.Owner(object)
		if ok {
			return owner, nil
		}
		select {
		case <-changed:
		case <-limit.C:
			return link.ShardOwner{}, errors.New("its shard has no owner")
		case <-ctx.Done():
			return link.ShardOwner{}, ctx.Err()
		}
	}
}

// limit applies the concurrency limit and cancels the operation at shutdown.
func (s *Service) limit(slots chan struct{}, operation admin.StreamingResult) admin.StreamingResult {
	return func(w http.ResponseWriter, r *http.Request) error {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			return errorResponse(http.StatusTooManyRequests, "busy", "The node is already running %d such commands. Try again later.", cap(slots))
		}
		ctx, cancel := s.cfg.Context(r.Context())
		defer cancel()
		return operation(w, r.WithContext(ctx))
	}
}

// withUpload calls use with the body of r, once all of it has arrived. An import stops its object,
// and the length of that pause must not depend on the client.
func (s *Service) withUpload(r *http.Request, object actor.ID, use func(content io.Reader) error) error {
	file, err := s.cfg.Spool(placement.ShardOf(object, s.cfg.Members.Shards()), r.Body, r.ContentLength)
	if err != nil {
		return fmt.Errorf("receive the file: %w", err)
	}
	defer func() {
		if err := file.Close(); err != nil { // does not change the outcome of the import
			s.cfg.Log.Warn("failed to remove an uploaded file", "error", err)
		}
	}()
	return use(bufio.NewReader(file))
}

func (s *Service) beginJob() sqlite.Job { return new(s.cfg.Host.Pool().Begin()) }

func errorResponse(status int, code, format string, args ...any) error {
	return &admin.Error{Status: status, Code: code, Message: fmt.Sprintf(format, args...)}
}

func unavailable(err error) error {
	return errorResponse(http.StatusServiceUnavailable, "unavailable", "The object is unavailable: %v. Try again.", err)
}

// listBatchSize limits the objects listed per iterator, since an open iterator pins obsolete files.
const listBatchSize = 256

// IntegrityCheckResult is the result of checking one database. Its JSON encoding is stable.
type IntegrityCheckResult struct {
	Class   string `json:"class"`
	Name    string `json:"name"`
	ID      string `json:"id"`
	Shard   uint32 `json:"shard"`
	Bytes   int64  `json:"bytes"`
	SHA256  string `json:"sha256"`  // checksum of the export; equal on replicas that applied the same writes
	Problem string `json:"problem"` // empty if the database is intact
}

// Check verifies this node's replica of every database, and streams one [IntegrityCheckResult] per line.
func (s *Service) Check() admin.StreamingResult {
	return s.limit(s.heavy, func(w http.ResponseWriter, r *http.Request) error {
		w.Header().Set("Content-Type", "application/jsonl")
		for shard := uint32(0); int(shard) < s.cfg.Members.Shards(); shard++ {
			if err := s.checkShard(r.Context(), shard, json.NewEncoder(w)); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *Service) checkShard(ctx context.Context, shard uint32, lines *json.Encoder) error {
	for from, more := (actor.ID{}), true; more; {
		var objects []record.Target
		more = false
		err := s.cfg.Store.Objects(shard, from, func(id actor.ID, o store.ObjectRecord) bool {
			if from, more = id, len(objects) == listBatchSize; !more {
				objects = append(objects, record.Target{Class: o.Class, Name: o.Name, ID: id})
			}
			return !more
		})
		if err != nil {
			return err
		}
		for _, o := range objects {
			found := IntegrityCheckResult{Class: o.Class, Name: o.Name, ID: o.ID.String(), Shard: shard}
			if found.Bytes, found.SHA256, err = s.checkObject(ctx, o.ID); err != nil {
				found.Problem = err.Error()
			}
			if err = ctx.Err(); err == nil && (found.Bytes > 0 || found.Problem != "") {
				err = lines.Encode(found)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// checkObject returns the size and the checksum of an object's database, or 0 if it has none.
func (s *Service) checkObject(ctx context.Context, object actor.ID) (size int64, sum string, err error) {
	pages, err := s.cfg.Store.SnapshotObject(object)
	if err != nil {
		return 0, "", err
	}
	defer func() { err = errors.Join(err, pages.Close()) }()
	db := sqlite.Snapshot{Page: pages.Page, Begin: s.beginJob}
	if size, err = db.Size(); size == 0 {
		return 0, "", err
	}
	hash := sha256.New()
	err = cmp.Or(db.Check(ctx), db.Export(ctx, hash))
	return size, hex.EncodeToString(hash.Sum(nil)), err
}
