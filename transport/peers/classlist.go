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
	// deleteTime limits one delete request. The client repeats it until nothing is left.
	deleteTime = 10 * time.Second
)

// ClassList lists the classes of a cluster. Its JSON encoding is stable.
type ClassList struct {
	Classes []ClassView `json:"classes"`
	// Unreachable lists the nodes that did not respond.
	Silent []string `json:"silent"`
	// Uncounted is the number of shards whose owner did not respond.
	Uncounted int `json:"uncounted_shards"`
}

// ClassStatus describes a class that is deployed or has stored objects.
type ClassView struct {
	Name    string   `json:"name"`    // IDName, if no node has it
	IDName  string   `json:"id_name"` // from which IDs derive
	Version int      `json:"version"` // highest on any node
	Objects int      `json:"objects"` // objects with stored data
	Nodes   []string `json:"nodes"`   // nodes that have the class
}

// classCount is one node's contribution to a ClassList.
type classCount struct {
	Classes []record.ClassInfo `json:"classes"`
	Objects map[string]int     `json:"objects"` // by IDName, in the shards that it owns
	Shards  int                `json:"shards"`
}

func (c *Classes) count(ctx context.Context) (classCount, error) {
	objects, shards, err := c.host.CountObjects(ctx)
	return classCount{Classes: c.host.List(), Objects: objects, Shards: shards}, err
}

// List collects the classes and object counts of all nodes.
func (c *Classes) List(ctx context.Context) (ClassList, error) {
	ctx, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()
	own, err := c.count(ctx)
	if err != nil {
		return ClassList{}, err
	}
	counts := map[string]classCount{c.fleet.Node: own}
	list := ClassList{Classes: []ClassView{}, Silent: []string{}, Uncounted: c.fleet.Shards}
	for _, r := range ofEach(c.others(), func(m Member) (of classCount, err error) {
		err = c.link.ask(ctx, m.Node, http.MethodGet, countPath, nil, &of)
		return of, err
	}) {
		if r.err != nil {
			list.Silent = append(list.Silent, r.node)
		} else {
			counts[r.node] = r.answer
		}
	}
	if c.link != nil {
		for _, node := range c.fleet.Absent() {
			if _, answered := counts[node]; !answered {
				list.Silent = append(list.Silent, node)
			}
		}
	}
	slices.Sort(list.Silent)
	list.Silent = slices.Compact(list.Silent)
	list.merge(counts)
	return list, nil
}

func (l *ClassList) merge(counts map[string]classCount) {
	type key struct{ name, idName string }
	views := make(map[key]*ClassView)
	objects := make(map[string]int)
	served := make(map[string]bool) // by IDName
	for node, of := range counts {
		for _, info := range of.Classes {
			served[info.IDName] = true
			k := key{info.Name, info.IDName}
			if views[k] == nil {
				views[k] = &ClassView{Name: info.Name, IDName: info.IDName}
			}
			views[k].Version = max(views[k].Version, info.Version)
			views[k].Nodes = append(views[k].Nodes, node)
		}
		for idName, n := range of.Objects {
			objects[idName] += n
		}
		l.Uncounted -= of.Shards
	}
	l.Uncounted = max(l.Uncounted, 0) // a moving shard may be counted twice
	for idName := range objects {
		if !served[idName] {
			views[key{idName, idName}] = &ClassView{Name: idName, IDName: idName, Nodes: []string{}}
		}
	}
	for _, v := range views {
		v.Objects = objects[v.IDName]
		slices.Sort(v.Nodes)
		l.Classes = append(l.Classes, *v)
	}
	slices.SortFunc(l.Classes, func(a, b ClassView) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.IDName, b.IDName))
	})
}

// DeleteProgress reports the progress of deleting a class's data.
type Deletion struct {
	Class   string `json:"class"` // its IDName
	Deleted int    `json:"deleted"`
	Left    int    `json:"left"` // repeat the request until this is 0
}

// Delete handles POST /classes/{class}/delete. For up to deleteTime, it deletes the objects of a
// class that no node has. The operator must confirm the number of objects.
func (c *Classes) Delete(r *http.Request) (any, error) {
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
	if err := list.deletable(idName, expected); err != nil {
		return nil, err
	}
	done := Deletion{Class: idName}
	for _, of := range ofEach(append(c.others(), Member{Node: c.fleet.Node}), func(m Member) (of Deletion, err error) {
		if m.Node == c.fleet.Node {
			return c.deleteHere(r.Context(), idName)
		}
		err = c.link.ask(r.Context(), m.Node, http.MethodPost, deletePath, http.Header{link.HeaderClass: {idName}}, &of)
		return of, err
	}) {
		done.Deleted += of.answer.Deleted
		err = errors.Join(err, of.err)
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

func (c *Classes) deleteHere(ctx context.Context, idName string) (Deletion, error) {
	ctx, cancel := context.WithTimeout(ctx, deleteTime)
	defer cancel()
	deleted, err := c.host.DeleteObjects(ctx, idName)
	return Deletion{Class: idName, Deleted: deleted}, err
}

// checkDeletable returns an error if the class's data must not be deleted now.
func (l *ClassList) deletable(idName string, expected int) error {
	i := slices.IndexFunc(l.Classes, func(v ClassView) bool { return v.IDName == idName })
	switch {
	case i >= 0 && len(l.Classes[i].Nodes) > 0:
		return &admin.Error{
			Status: http.StatusConflict, Code: "class_served",
			Message: fmt.Sprintf("Nodes still have the class: %q. Remove it from all nodes before deleting its data.",
				l.Classes[i].Nodes),
		}
	case len(l.Silent) > 0:
		return &admin.Error{
			Status: http.StatusServiceUnavailable, Code: "not_all_answered",
			Message: fmt.Sprintf("Nothing was deleted: nodes %q are unreachable and may still have the class. Try again when they "+
				"are up, or decommission them.", l.Silent),
		}
	case l.Uncounted > 0:
		return &admin.Error{
			Status: http.StatusServiceUnavailable, Code: "not_all_answered",
			Message: fmt.Sprintf("Nothing was deleted: %d shards have no reachable owner. Try again.", l.Uncounted),
		}
	case i < 0:
		return &admin.Error{
			Status: http.StatusNotFound, Code: "unknown_class",
			Message: fmt.Sprintf("Class %q has no stored objects.", idName),
		}
	case l.Classes[i].Objects != expected:
		return &admin.Error{
			Status: http.StatusConflict, Code: "other_number",
			Message: fmt.Sprintf("Nothing was deleted: the class has %d objects, not %d. Check the class name and the count.",
				l.Classes[i].Objects, expected),
		}
	}
	return nil
}
