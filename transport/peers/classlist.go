package peers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// The sum of these timeouts must stay below the admin server's write timeout.
const (
	countTime = 15 * time.Second
	// deleteTime limits the duration of a delete request. Clients retry until no object is left.
	deleteTime = 10 * time.Second
)

// ClassList lists the classes of a cluster. Its JSON encoding is stable.
type ClassList struct {
	Classes []ClassStatus `json:"classes"`
	// Unreachable lists the nodes that did not respond.
	Unreachable []string `json:"unreachable"`
	// Uncounted is the number of shards whose owner did not respond.
	Uncounted int `json:"uncounted_shards"`
}

// ClassStatus describes a class that is deployed or has stored objects.
type ClassStatus struct {
	Name    string   `json:"name"`    // equals IDName if no node has the class
	IDName  string   `json:"id_name"` // the name from which object IDs are derived
	Version int      `json:"version"` // highest version on any node
	Objects int      `json:"objects"` // objects with stored data
	Nodes   []string `json:"nodes"`   // nodes that have the class
}

// classCount is one node's contribution to a ClassList.
type classCount struct {
	Classes []record.ClassInfo `json:"classes"`
	Objects map[string]int     `json:"objects"` // counts by IDName, for the shards that the node owns
	Shards  int                `json:"shards"`
	Known   int                `json:"known"` // the node's number of shards in the cluster, after counting
}

func (c *ClassDirectory) count(ctx context.Context) (classCount, error) {
	objects, shards, err := c.host.CountObjects(ctx)
	return classCount{Classes: c.host.List(), Objects: objects, Shards: shards, Known: c.cluster.Shards()}, err
}

// List collects the classes and object counts of all nodes.
func (c *ClassDirectory) List(ctx context.Context) (ClassList, error) {
	ctx, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()
	own, err := c.count(ctx)
	if err != nil {
		return ClassList{}, err
	}
	counts := map[string]classCount{c.cluster.Node: own}
	list := ClassList{Classes: []ClassStatus{}, Unreachable: []string{}}
	for _, r := range fanOut(c.others(), func(m NodeIncarnation) (result classCount, err error) {
		err = c.rpc.call(ctx, m.Node, http.MethodGet, countPath, nil, &result)
		return result, err
	}) {
		if r.err != nil {
			list.Unreachable = append(list.Unreachable, r.node)
		} else {
			counts[r.node] = r.value
		}
	}
	if c.rpc != nil {
		for _, node := range c.cluster.Absent() {
			if _, responded := counts[node]; !responded {
				list.Unreachable = append(list.Unreachable, node)
			}
		}
	}
	slices.Sort(list.Unreachable)
	list.Unreachable = slices.Compact(list.Unreachable)
	list.merge(counts)
	return list, nil
}

func (l *ClassList) merge(counts map[string]classCount) {
	type key struct{ name, idName string }
	views := make(map[key]*ClassStatus)
	objects := make(map[string]int)
	served := make(map[string]bool) // by IDName
	known, counted := 0, 0
	for node, result := range counts {
		known = max(known, result.Known)
		for _, info := range result.Classes {
			served[info.IDName] = true
			k := key{info.Name, info.IDName}
			if views[k] == nil {
				views[k] = &ClassStatus{Name: info.Name, IDName: info.IDName}
			}
			views[k].Version = max(views[k].Version, info.Version)
			views[k].Nodes = append(views[k].Nodes, node)
		}
		for idName, n := range result.Objects {
			objects[idName] += n
		}
		counted += result.Shards
	}
	l.Uncounted = max(known-counted, 0) // a moving shard may be counted twice
	for idName := range objects {
		if !served[idName] {
			views[key{idName, idName}] = &ClassStatus{Name: idName, IDName: idName, Nodes: []string{}}
		}
	}
	for _, v := range views {
		v.Objects = objects[v.IDName]
		slices.Sort(v.Nodes)
		l.Classes = append(l.Classes, *v)
	}
	slices.SortFunc(l.Classes, func(a, b ClassStatus) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.IDName, b.IDName))
	})
}

// ClassDeletionProgress reports the progress of deleting a class's data.
type ClassDeletionProgress struct {
	Class   string `json:"class"` // its IDName
	Deleted int    `json:"deleted"`
	Left    int    `json:"left"` // repeat the request until this is 0
}

// Delete handles POST /classes/{class}/delete, which deletes the objects of a class that is no
// longer deployed. It stops after deleteTime. The operator must confirm the number of objects.
func (c *ClassDirectory) Delete(r *http.Request) (any, error) {
	idName := r.PathValue("class")
	expected, err := strconv.Atoi(r.URL.Query().Get("objects"))
	if err != nil {
		return nil, &admin.Error{
			Status: http.StatusBadRequest, Code: "bad_objects",
			Message: "Confirm the deletion with objects=N, where N is the count from GET /classes.",
		}
	}
	list, err := c.List(r.Context())
	if err != nil {
		return nil, err
	}
	if err := list.checkDeletable(idName, expected); err != nil {
		return nil, err
	}
	done := ClassDeletionProgress{Class: idName}
	for _, result := range fanOut(append(c.others(), NodeIncarnation{Node: c.cluster.Node}),
		func(m NodeIncarnation) (result ClassDeletionProgress, err error) {
			if m.Node == c.cluster.Node {
				return c.deleteLocal(r.Context(), idName)
			}
			err = c.rpc.call(r.Context(), m.Node, http.MethodPost, deletePath, http.Header{link.HeaderClass: {idName}}, &result)
			return result, err
		}) {
		done.Deleted += result.value.Deleted
		err = errors.Join(err, result.err)
	}
	if err != nil {
		return nil, &admin.Error{
			Status: http.StatusServiceUnavailable, Code: "not_deleted", Err: err,
			Message: fmt.Sprintf("Deletion stopped after at least %d objects. Get the remaining count from GET /classes, "+
				"and retry with it.", done.Deleted),
		}
	}
	done.Left = max(expected-done.Deleted, 0)
	return done, nil
}

func (c *ClassDirectory) deleteLocal(ctx context.Context, idName string) (ClassDeletionProgress, error) {
	ctx, cancel := context.WithTimeout(ctx, deleteTime)
	defer cancel()
	deleted, err := c.host.DeleteObjects(ctx, idName)
	return ClassDeletionProgress{Class: idName, Deleted: deleted}, err
}

func (l *ClassList) checkDeletable(idName string, expected int) error {
	i := slices.IndexFunc(l.Classes, func(v ClassStatus) bool { return v.IDName == idName })
	switch {
	case i >= 0 && len(l.Classes[i].Nodes) > 0:
		return &admin.Error{
			Status: http.StatusConflict, Code: "class_served",
			Message: fmt.Sprintf("Nodes still have the class: %q. Remove it from all nodes before deleting its data.",
				l.Classes[i].Nodes),
		}
	case len(l.Unreachable) > 0:
		return &admin.Error{
			Status: http.StatusServiceUnavailable, Code: "cluster_incomplete",
			Message: fmt.Sprintf("Nothing was deleted: nodes %q are unreachable and may still have the class. Try again when they "+
				"are up, or decommission them.", l.Unreachable),
		}
	case l.Uncounted > 0:
		return &admin.Error{
			Status: http.StatusServiceUnavailable, Code: "cluster_incomplete",
			Message: fmt.Sprintf("Nothing was deleted: %d shards have no reachable owner. Try again.", l.Uncounted),
		}
	case i < 0:
		return &admin.Error{
			Status: http.StatusNotFound, Code: "unknown_class",
			Message: fmt.Sprintf("Class %q has no stored objects.", idName),
		}
	case l.Classes[i].Objects != expected:
		return &admin.Error{
			Status: http.StatusConflict, Code: "count_mismatch",
			Message: fmt.Sprintf("Nothing was deleted: the class has %d objects, not %d. Check the class name and the count.",
				l.Classes[i].Objects, expected),
		}
	}
	return nil
}
