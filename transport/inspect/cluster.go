package inspect

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// The paths of queries between nodes. They are part of the peer protocol.
const (
	listPath   = "/objects/list"
	topPath    = "/objects/top"
	existsPath = "/objects/exists"
)

const (
	// listAttemptTimeout limits one attempt to get a page, so that a frozen node is replaced in time.
	listAttemptTimeout = 3 * time.Second
	listRetryPause     = 100 * time.Millisecond
	// queryTimeout limits the queries that respond without the nodes that are slow.
	queryTimeout = time.Second
)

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
	return int(placement.ShardOf(object, s.cfg.Members.Shards))
}

// inShard returns an ID in a shard, for the interfaces that identify a shard by one of its objects.
func inShard(shard uint32) (object actor.ID) {
	binary.BigEndian.PutUint64(object[:], uint64(shard))
	return object
}

// ObjectList is a page of the objects of a class. Its JSON encoding is stable.
type ObjectList struct {
	Objects []ListedObject `json:"objects"`
	Next    string         `json:"next"` // the cursor of the next page; empty after the last one
}

// ListedObject is an object that has data.
type ListedObject struct {
	admin.ObjectRef

	Shard int `json:"shard"`
}

// List returns a page of a class's objects, ordered by name and then by ID. The request's query
// may have a prefix, a limit and a cursor.
//
// The cursor is the last object of the previous page. It does not refer to a node or a snapshot, so
// paging continues across failovers. A page is never partial: List fails if a shard has had no
// reachable owner for link.OwnerWait.
func (s *Service) List(r *http.Request, class string) (ObjectList, error) {
	ids, ok := s.cfg.Host.IDs(class)
	if !ok {
		return ObjectList{}, errorResponse(http.StatusNotFound, "unknown_class", "There is no class %q. See 'holdfast classes'.", class)
	}
	limit, after, err := pageOf(r)
	if err != nil {
		return ObjectList{}, err
	}
	ctx, cancel := s.cfg.Context(r.Context())
	defer cancel()
	// One more object than the limit shows whether there is another page.
	parameters := url.Values{
		"class": {ids.IDName()}, "prefix": {r.URL.Query().Get("prefix")}, "after": {after}, "limit": {strconv.Itoa(limit + 1)},
	}
	keys, err := s.listOwners(ctx, parameters)
	for deadline := time.Now().Add(link.OwnerWait); err != nil; keys, err = s.listOwners(ctx, parameters) {
		if time.Now().After(deadline) || !pause(ctx, listRetryPause) {
			return ObjectList{}, errorResponse(http.StatusServiceUnavailable, "unavailable",
				"The list would be incomplete: %v. Try again with the same cursor. During an upgrade, wait until all nodes are upgraded.", err)
		}
	}
	list := ObjectList{Objects: []ListedObject{}}
	if len(keys) > limit {
		keys = keys[:limit]
		list.Next = encodeCursor(keys[limit-1].SortKey())
	}
	for _, o := range keys {
		list.Objects = append(list.Objects, ListedObject{admin.ObjectRef{Class: class, Name: o.Name, ID: o.ID.String()}, s.shardOf(o.ID)})
	}
	return list, nil
}

func pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// listedName is an object in a node's part of a page.
type listedName struct {
	Name []byte `json:"name"`
	ID   []byte `json:"id"`
}

// listOwners asks each shard of exactly one node, its owner, and returns all results in order.
func (s *Service) listOwners(ctx context.Context, parameters url.Values) (all []store.ListedObject, err error) {
	shards := make(map[string][]string)
	for shard := range s.cfg.Members.Shards {
		owner, ok, _ := s.cfg.Owners.Owner(inShard(uint32(shard)))
		if !ok {
			return nil, fmt.Errorf("shard %d has no owner", shard)
		}
		shards[s.nodeOf(owner)] = append(shards[s.nodeOf(owner)], strconv.Itoa(shard))
	}
	ctx, cancel := context.WithTimeout(ctx, listAttemptTimeout)
	defer cancel()
	var mu sync.Mutex // guards all and err
	var asked sync.WaitGroup
	for node, owned := range shards {
		own := maps.Clone(parameters)
		own["shard"] = owned
		asked.Go(func() {
			names, failure := ask(ctx, s, node, listPath, s.listLocal, own)
			mu.Lock()
			defer mu.Unlock()
			if failure != nil {
				err = fmt.Errorf("node %s: %w", node, failure)
			}
			for _, n := range names {
				o := store.ListedObject{Name: string(n.Name)}
				copy(o.ID[:], n.ID)
				all = append(all, o)
			}
		})
	}
	asked.Wait()
	slices.SortFunc(all, func(a, b store.ListedObject) int { return strings.Compare(a.SortKey(), b.SortKey()) })
	return all, err
}

func (s *Service) listLocal(ctx context.Context, parameters url.Values) ([]listedName, error) {
	var shards []uint32
	var objects []actor.ID
	for _, text := range parameters["shard"] {
		shard, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			return nil, err
		}
		shards, objects = append(shards, uint32(shard)), append(objects, inShard(uint32(shard)))
	}
	limit, err := strconv.Atoi(parameters.Get("limit"))
	if err != nil {
		return nil, err
	}
	query := store.ObjectQuery{
		Class: parameters.Get("class"), Prefix: parameters.Get("prefix"), After: parameters.Get("after"), Limit: min(limit, MaxPageSize+1),
	}
	names := []listedName{}
	err = s.cfg.Host.ReadCommitted(ctx, objects, func() error {
		found, err := s.cfg.Store.ListObjects(shards, query)
		for i := range found {
			names = append(names, listedName{[]byte(found[i].Name), found[i].ID[:]})
		}
		return err
	})
	return names, err
}

// Missing reports whether an object's owner confirms that the object does not exist. It returns
// false if the owner does not respond within a second.
func (s *Service) Missing(ctx context.Context, target record.Target) bool {
	owner, ok, _ := s.cfg.Owners.Owner(target.ID)
	if !ok {
		return false
	}
	ctx, stop := s.cfg.Context(ctx)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	parameters := url.Values{"class": {target.Class}, "id": {hex.EncodeToString(target.ID[:])}}
	exists, err := ask(ctx, s, s.nodeOf(owner), existsPath, s.existsLocal, parameters)
	return err == nil && !exists
}

func (s *Service) existsLocal(ctx context.Context, parameters url.Values) (exists bool, err error) {
	target := record.Target{Class: parameters.Get("class")}
	if target.ID, err = s.cfg.Host.IDsFrom(target.Class).Parse(parameters.Get("id")); err != nil {
		return false, err
	}
	err = s.withView(ctx, target, func(v view) (err error) {
		exists, err = v.exists()
		return err
	})
	return exists, err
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
