package inspect

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// The paths of queries between nodes. They are part of the peer protocol.
const (
	namesPath  = "/objects/names"
	dataPath   = "/objects/data"
	topPath    = "/objects/top"
	existsPath = "/objects/exists"
	knownPath  = "/objects/known"
	callsPath  = "/objects/calls"
	dumpPath   = "/objects/dump"
)

// queryTimeout limits the queries that respond without the nodes that are slow.
const queryTimeout = time.Second

// peerQuery is a request that changes nothing. A node runs it with the same parameters, whether it is for
// itself or for a peer.
type peerQuery[T any] func(ctx context.Context, parameters url.Values) (T, error)

func handleQuery[T any](s *Service, path string, query peerQuery[T]) {
	s.cfg.Peers.HandlePoll(path, func(r *http.Request) (any, error) {
		ctx, cancel := s.cfg.Context(r.Context())
		defer cancel()
		return query(ctx, r.URL.Query())
	})
}

// ask runs a query on a node, which may be this one.
func ask[T any](ctx context.Context, s *Service, node, path string, query peerQuery[T], parameters url.Values) (result T, err error) {
	if node == s.cfg.Members.Node {
		return query(ctx, parameters)
	}
	err = s.cfg.Peers.Poll(ctx, node, path+"?"+parameters.Encode(), &result)
	return result, err
}

func (s *Service) nodeOf(owner link.ShardOwner) string {
	if owner.Local {
		return s.cfg.Members.Node
	}
	return owner.Node
}

func (s *Service) shardOf(object actor.ID) int {
	return int(placement.ShardOf(object, s.cfg.Members.Shards()))
}

// inShard returns an ID in a shard, for the interfaces that identify a shard by one of its objects.
func inShard(shard uint32) (object actor.ID) {
	binary.BigEndian.PutUint64(object[:], uint64(shard))
	return object
}

// coverageOf returns the coverage of an object's shard. Within Host.ReadCommitted, it is that of the epoch.
func (s *Service) coverageOf(object actor.ID) placement.Coverage {
	shards := s.cfg.Members.Shards()
	return placement.CoverageOf(placement.ShardOf(object, shards), shards)
}

// askShards is askOwners for a query about every shard, which must call readShards.
func askShards[T any](ctx context.Context, s *Service, path string, query peerQuery[[]T], parameters url.Values) ([]T, error) {
	return askOwners(ctx, s, path, query, parameters, func() []actor.ID {
		shards := make([]actor.ID, s.cfg.Members.Shards())
		for i := range shards {
			shards[i] = inShard(uint32(i))
		}
		parameters.Set("shards", strconv.Itoa(len(shards)))
		return shards
	})
}

var errSplit = errors.New("a shard has just been split")

// readShards calls read for the shards that askShards has sent a query about. It fails if one of them covers other
// objects than the asking node assumes, which would miss them or count them twice.
func (s *Service) readShards(ctx context.Context, parameters url.Values, read func(shards []uint32) error) error {
	objects, err := objectsOf(parameters)
	count, countErr := strconv.Atoi(parameters.Get("shards"))
	if err != nil || countErr != nil || count < placement.MinShards || count > placement.MaxShards {
		return errors.New("invalid shards")
	}
	return s.cfg.Host.ReadCommitted(ctx, objects, func() error {
		shards := make([]uint32, len(objects))
		for i, object := range objects {
			c := s.coverageOf(object)
			if shards[i] = uint32(c.Shard); c != placement.CoverageOf(placement.ShardOf(object, count), count) {
				return errSplit
			}
		}
		return read(shards)
	})
}

// Missing reports whether an object's owner confirms that the object does not exist. It returns
// false if the owner does not respond within a second.
func (s *Service) Missing(ctx context.Context, target record.Target) bool {
	_, owned, _ := s.cfg.Owners.Owner(target.ID)
	return owned && s.ownerDenies(ctx, queryTimeout, target, existsPath, view.exists)
}

// Unknown is like Missing, but waits for an election or a slow owner, and also returns false for an
// object that has only idempotency keys, strikes or a stuck handler.
func (s *Service) Unknown(ctx context.Context, target record.Target) bool {
	return s.ownerDenies(ctx, link.OwnerWait, target, knownPath, view.known)
}

// ownerDenies reports whether the object's owner finds in time that a condition is false.
func (s *Service) ownerDenies(ctx context.Context, timeout time.Duration, target record.Target, path string, condition viewCondition) bool {
	ctx, stop := s.cfg.Context(ctx)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	owner, err := s.owner(ctx, target.ID)
	if err != nil {
		return false
	}
	parameters := url.Values{"class": {target.Class}, "id": {hex.EncodeToString(target.ID[:])}}
	holds, err := ask(ctx, s, s.nodeOf(owner), path, s.viewQuery(condition), parameters)
	return err == nil && !holds
}

type viewCondition func(view) (bool, error)

// viewQuery returns a query that evaluates a condition for an object of this node.
func (s *Service) viewQuery(condition viewCondition) peerQuery[bool] {
	return func(ctx context.Context, parameters url.Values) (holds bool, err error) {
		target := record.Target{Class: parameters.Get("class")}
		if target.ID, err = s.cfg.Host.IDsFrom(target.Class).Parse(parameters.Get("id")); err != nil {
			return false, err
		}
		err = s.withView(ctx, target, func(v view) (err error) {
			holds, err = condition(v)
			return err
		})
		return holds, err
	}
}

// Default and maximum number of objects in a TopList.
const (
	DefaultTopSize = 20
	MaxTopSize     = 100
)

// TopList lists the busiest objects of a cluster. Its JSON encoding is stable.
type TopList struct {
	Objects     []HotObject `json:"objects"`     // busiest first
	Unreachable []string    `json:"unreachable"` // nodes whose objects are missing from the list
}

// HotObject is an object with its load over the last 10 to 20 s.
type HotObject struct {
	admin.ObjectRef

	Node   string  `json:"node"`
	Rate   float64 `json:"events_per_second"`
	Queued int     `json:"queued"` // events in its mailbox
}

// Top merges the busiest objects of all nodes that respond within a second. It needs no quorum.
func (s *Service) Top(r *http.Request) (TopList, error) {
	limit, err := limitOf(r, DefaultTopSize, MaxTopSize)
	if err != nil {
		return TopList{}, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), queryTimeout)
	defer cancel()
	list, nodes := TopList{Objects: []HotObject{}, Unreachable: []string{}}, []string{s.cfg.Members.Node}
	if s.cfg.Peers != nil {
		list.Unreachable = append(list.Unreachable, s.cfg.Members.Absent()...)
		for _, other := range s.cfg.Members.Others() {
			nodes = append(nodes, other.Node)
		}
	}
	var mu sync.Mutex // guards list
	var asked sync.WaitGroup
	for _, node := range nodes {
		asked.Go(func() {
			objects, err := ask(ctx, s, node, topPath, s.topLocal, url.Values{"limit": {strconv.Itoa(limit)}})
			mu.Lock()
			defer mu.Unlock()
			if list.Objects = append(list.Objects, objects...); err != nil {
				list.Unreachable = append(list.Unreachable, node)
			}
		})
	}
	asked.Wait()
	slices.SortFunc(list.Objects, func(a, b HotObject) int { return cmp.Or(cmp.Compare(b.Rate, a.Rate), strings.Compare(a.ID, b.ID)) })
	slices.Sort(list.Unreachable)
	return TopList{Objects: list.Objects[:min(limit, len(list.Objects))], Unreachable: slices.Compact(list.Unreachable)}, nil
}

func (s *Service) topLocal(_ context.Context, parameters url.Values) ([]HotObject, error) {
	limit, err := strconv.Atoi(parameters.Get("limit"))
	if err != nil || limit < 0 {
		return nil, errors.New("invalid limit")
	}
	objects := []HotObject{}
	for _, o := range s.cfg.Host.HotObjects(limit) {
		ref := admin.ObjectRef{Class: o.Class, Name: o.Name, ID: o.ID.String()}
		objects = append(objects, HotObject{ObjectRef: ref, Node: s.cfg.Members.Node, Rate: o.Rate, Queued: o.Queued})
	}
	return objects, nil
}
