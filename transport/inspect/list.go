package inspect

import (
	"context"
	"encoding/hex"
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
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/link"
)

const (
	// listTimeout limits a page. It must stay below the admin server's write timeout.
	listTimeout = 20 * time.Second
	// listAttemptTimeout limits one request to a node, so that a frozen node is replaced in time.
	listAttemptTimeout = 3 * time.Second
	listRetryPause     = 100 * time.Millisecond
)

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

// List returns a page of a class's objects that have data, ordered by name and then by ID. The
// request's query may have a prefix, a limit and a cursor.
//
// The cursor is the last object of the previous page. It does not refer to a node or a snapshot, so
// paging continues across failovers. A page is never partial: List fails if a shard has had no
// reachable owner for link.OwnerWait.
func (s *Service) List(r *http.Request, class string) (ObjectList, error) {
	ids, ok := s.cfg.Host.IDs(class)
	if !ok {
		return ObjectList{}, unknownClass(class)
	}
	limit, after, err := pageOf(r)
	if err != nil {
		return ObjectList{}, err
	}
	ctx, stop := s.cfg.Context(r.Context())
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	// One more object than the limit shows whether there is another page.
	query := store.ObjectQuery{Class: ids.IDName(), Prefix: r.URL.Query().Get("prefix"), After: after, Limit: limit + 1}
	found, err := s.findObjects(ctx, query)
	if err != nil {
		return ObjectList{}, errorResponse(http.StatusServiceUnavailable, "unavailable",
			"The list would be incomplete: %v. Try again with the same cursor. During an upgrade, wait until all nodes are upgraded.", err)
	}
	list := ObjectList{Objects: []ListedObject{}}
	if len(found) > limit {
		found = found[:limit]
		list.Next = encodeCursor(found[limit-1].SortKey())
	}
	for _, o := range found {
		list.Objects = append(list.Objects, ListedObject{admin.ObjectRef{Class: class, Name: o.Name, ID: o.ID.String()}, s.shardOf(o.ID)})
	}
	return list, nil
}

func unknownClass(class string) error {
	return errorResponse(http.StatusNotFound, "unknown_class", "There is no class %q. See 'holdfast classes'.", class)
}

// findObjects returns at least q.Limit objects with data, or all that match.
//
// An object that has erased its data keeps its record until it is evicted. Checking for data is a
// random read, and costs far more than reading a name. The nodes' names are therefore merged first, and
// only those that can be on the page are checked.
func (s *Service) findObjects(ctx context.Context, q store.ObjectQuery) (found []store.ListedObject, _ error) {
	for wanted, factor := q.Limit, 2; ctx.Err() == nil; factor = min(2*factor, MaxPageSize) {
		candidates, err := s.names(ctx, q)
		if err != nil {
			return nil, err
		}
		kept, err := s.withData(ctx, candidates)
		if found = append(found, kept...); err != nil || len(found) >= wanted || len(candidates) < q.Limit {
			return found, err
		}
		q.After, q.Limit = candidates[len(candidates)-1].SortKey(), min(factor*(wanted-len(found)), MaxPageSize)
	}
	return nil, context.Cause(ctx)
}

// listedName is an object in a node's part of a page.
type listedName struct {
	Name string `json:"name"`
	ID   []byte `json:"id"`
}

// names runs a query on the name indexes of all shards.
func (s *Service) names(ctx context.Context, q store.ObjectQuery) (all []store.ListedObject, _ error) {
	parameters := url.Values{"class": {q.Class}, "prefix": {q.Prefix}, "after": {q.After}, "limit": {strconv.Itoa(q.Limit)}}
	names, err := askShards(ctx, s, namesPath, s.namesLocal, parameters)
	for _, n := range names {
		o := store.ListedObject{Name: n.Name}
		copy(o.ID[:], n.ID)
		all = append(all, o)
	}
	slices.SortFunc(all, func(a, b store.ListedObject) int { return strings.Compare(a.SortKey(), b.SortKey()) })
	return all[:min(q.Limit, len(all))], err
}

func (s *Service) namesLocal(ctx context.Context, parameters url.Values) (names []listedName, _ error) {
	limit, err := strconv.Atoi(parameters.Get("limit"))
	if err != nil {
		return nil, err
	}
	query := store.ObjectQuery{
		Class: parameters.Get("class"), Prefix: parameters.Get("prefix"), After: parameters.Get("after"), Limit: min(limit, MaxPageSize+1),
	}
	err = s.readShards(ctx, parameters, func(shards []uint32) error {
		found, err := s.cfg.Store.ListObjects(shards, query)
		for i := range found {
			names = append(names, listedName{found[i].Name, found[i].ID[:]})
		}
		return err
	})
	return names, err
}

// withData returns the objects that have data, in the same order.
func (s *Service) withData(ctx context.Context, objects []store.ListedObject) ([]store.ListedObject, error) {
	ids := make([]actor.ID, len(objects))
	for i := range objects {
		ids[i] = objects[i].ID
	}
	empty, err := askOwners(ctx, s, dataPath, s.dataLocal, url.Values{}, func() []actor.ID { return ids })
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(objects), func(o store.ListedObject) bool {
		return len(empty) > 0 && slices.Contains(empty, o.ID.String())
	}), nil
}

// dataLocal returns the IDs of the objects that have no data.
func (s *Service) dataLocal(ctx context.Context, parameters url.Values) (empty []string, _ error) {
	objects, err := objectsOf(parameters)
	if err != nil {
		return nil, err
	}
	count := s.cfg.Members.Shards()
	shards := make(map[placement.ShardID]actor.ID) // one proof of ownership for each shard is enough
	for _, object := range objects {
		shards[placement.ShardOf(object, count)] = object
	}
	err = s.cfg.Host.ReadCommitted(ctx, slices.Collect(maps.Values(shards)), func() error {
		if s.cfg.Members.Shards() != count {
			return errSplit
		}
		found, err := s.cfg.Store.HaveData(objects)
		for i := range found {
			if !found[i] {
				empty = append(empty, objects[i].String())
			}
		}
		return err
	})
	return empty, err
}

// askOwners runs a query on the owners of some objects, and joins the results. Each owner gets its objects
// from objectsOf. If one fails, askOwners calls objects again and starts over, for up to link.OwnerWait.
func askOwners[T any](ctx context.Context, s *Service, path string, query peerQuery[[]T], parameters url.Values, objects func() []actor.ID,
) ([]T, error) {
	attempt := func() (all []T, err error) {
		owned := make(map[string][]byte)
		for _, object := range objects() {
			owner, ok, _ := s.cfg.Owners.Owner(object)
			if !ok {
				return nil, fmt.Errorf("shard %d has no owner", s.shardOf(object))
			}
			owned[s.nodeOf(owner)] = hex.AppendEncode(owned[s.nodeOf(owner)], object[:])
		}
		ctx, cancel := context.WithTimeout(ctx, listAttemptTimeout)
		defer cancel()
		var mu sync.Mutex // guards all and err
		var asked sync.WaitGroup
		for node, ids := range owned {
			own := maps.Clone(parameters)
			own.Set("objects", string(ids))
			asked.Go(func() {
				results, failure := ask(ctx, s, node, path, query, own)
				mu.Lock()
				defer mu.Unlock()
				if all = append(all, results...); failure != nil {
					err = fmt.Errorf("node %s: %w", node, failure)
				}
			})
		}
		asked.Wait()
		return all, err
	}
	for deadline := time.Now().Add(link.OwnerWait); ; {
		all, err := attempt()
		if err == nil || time.Now().After(deadline) {
			return all, err
		}
		if !retry.Sleep(ctx, listRetryPause) {
			return nil, err
		}
	}
}

// objectsOf returns the objects for which askOwners has sent a query to this node.
func objectsOf(parameters url.Values) (objects []actor.ID, _ error) {
	ids, err := hex.DecodeString(parameters.Get("objects"))
	if err != nil || len(ids)%len(actor.ID{}) != 0 {
		return nil, actor.ErrBadID
	}
	for id := range slices.Chunk(ids, len(actor.ID{})) {
		objects = append(objects, actor.ID(id))
	}
	return objects, nil
}
