package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

// tally counts its requests and socket messages in storage, and replies with the count.
type tally struct{ actor.State }

func (o tally) next(ctx context.Context) []byte {
	n, _, _ := actor.Get[int](ctx, o.Storage(), "n")
	actor.Put(ctx, o.Storage(), "n", n+1)
	return fmt.Append(nil, n+1)
}

func (o tally) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if websocket.IsWebSocketUpgrade(r) {
		o.AcceptSocket(w, r, actor.SocketOptions{})
		return
	}
	w.Write(o.next(r.Context()))
}

func (o tally) SocketMessage(ctx context.Context, socket actor.Socket, _ actor.Message) error {
	return socket.Send(ctx, actor.Message{Kind: actor.Text, Data: o.next(ctx)})
}

func tallyClasses() map[string]actor.Class {
	return map[string]actor.Class{"Tally": {New: func(_ context.Context, s actor.State) (http.Handler, error) { return tally{s}, nil }}}
}

// callJSON sends a request and decodes the response into a value, which may be nil.
func callJSON(client *http.Client, method, url string, into any) error {
	request, err := http.NewRequest(method, url, http.NoBody)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return errors.Join(err, fmt.Errorf("%s %s: status %d: %s", method, url, response.StatusCode, body))
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(body, into)
}

type tallyCluster struct {
	*clustersim.Cluster

	t *testing.T
}

func runTallies(t *testing.T, test func(t *testing.T, c tallyCluster)) {
	t.Helper()
	clustersim.Run(t, 3, tallyClasses(), func(t *testing.T, c *clustersim.Cluster) { test(t, tallyCluster{c, t}) })
}

func (c tallyCluster) add(via, name string) {
	c.t.Helper()
	if err := callJSON(c.Client(), http.MethodPost, c.Node(via).URL()+"/objects/Tally/"+name+"/", nil); err != nil {
		c.t.Fatal(err)
	}
}

func (c tallyCluster) admin(via, request string, into any) error {
	method, path, _ := strings.Cut(request, " ")
	return callJSON(c.Client(), method, c.Node(via).AdminURL()+admin.Prefix+path, into)
}

// others returns the nodes that do not own an object.
func (c tallyCluster) others(name string) []string {
	owner := c.Owner("Tally", name).Name()
	return slices.DeleteFunc(c.Names(), func(node string) bool { return node == owner })
}

// Each page comes from another node, and the owner of its first object fails just before. Objects are
// created and deleted meanwhile, which would shift a cursor that counts.
func TestPagingThroughFailovers(t *testing.T) {
	runTallies(t, func(t *testing.T, c tallyCluster) {
		t.Helper()
		var want, got []string
		for i := range 60 {
			want = append(want, fmt.Sprintf("p%02d", i))
			c.add("a", want[i])
		}
		for cursor, page := "", 0; page == 0 || cursor != ""; page++ {
			next := want[min(len(got), len(want)-1)]
			victim, via := c.Owner("Tally", next), c.others(next)[page%2]
			if page%2 == 0 {
				victim.Kill()
			} else {
				c.Partition(victim.Name())
			}
			var list inspect.ObjectList
			err := c.Eventually("a page", time.Minute, func() error {
				return c.admin(via, "GET /objects?class=Tally&limit=16&cursor="+cursor, &list)
			})
			if err != nil {
				t.Fatal(err)
			}
			for _, o := range list.Objects {
				got = append(got, o.Name)
			}
			cursor = list.Next
			c.add(via, fmt.Sprint("earlier", page))
			c.add(via, fmt.Sprint("earliest", page))
			if err := c.admin(via, "DELETE /object?class=Tally&name="+got[len(got)-1], nil); err != nil {
				t.Fatal(err)
			}
			if c.Heal(); page%2 == 0 {
				victim.Start()
			}
			if err := c.Eventually("settled", 5*time.Minute, func() error { return c.Settled(c.Names()...) }); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("the pages have %v, want %v", got, want)
		}
	})
}

func TestIsolatedOwnerServesNoStaleData(t *testing.T) {
	runTallies(t, func(t *testing.T, c tallyCluster) {
		t.Helper()
		c.add("a", "x")
		old, other := c.Owner("Tally", "x").Name(), c.others("x")[0]
		c.Partition(old)
		err := c.Eventually("a new owner", time.Minute, func() error {
			return c.admin(other, "POST /object/evict?class=Tally&name=x", nil)
		})
		if err := errors.Join(err, c.admin(other, "DELETE /object?class=Tally&name=x", nil)); err != nil {
			t.Fatal(err)
		}
		for _, request := range []string{"GET /object?", "GET /object/keys?", "GET /object/value?key=n&", "POST /object/export?", "GET /objects?"} {
			if err := c.admin(old, request+"class=Tally&name=x", nil); !strings.Contains(fmt.Sprint(err), "status 503") {
				t.Errorf("%s at the isolated node = %v, want status 503", request, err)
			}
		}
		var top inspect.TopList
		if err := c.admin(old, "GET /top", &top); err != nil || len(top.Unreachable) != 2 {
			t.Errorf("GET /top at the isolated node = %+v, %v, want two unreachable nodes", top, err)
		}
	})
}

func TestInspectAndDeleteFromAnotherNode(t *testing.T) {
	runTallies(t, func(t *testing.T, c tallyCluster) {
		t.Helper()
		const object = "?class=Tally&name=x"
		owner, via := c.Owner("Tally", "x").Name(), c.others("x")[0]
		wantMissing := func() {
			t.Helper()
			for _, request := range []string{"GET /object", "GET /object/location", "GET /object/errors", "DELETE /object"} {
				if err := c.admin(via, request+object, nil); !strings.Contains(fmt.Sprint(err), "no_object") {
					t.Errorf("%s = %v, want no_object", request, err)
				}
			}
		}
		// chat opens a socket, and checks that the object is new and that no reply is lost.
		chat := func() *websocket.Conn {
			t.Helper()
			url := "ws" + strings.TrimPrefix(c.Node(via).URL(), "http") + "/objects/Tally/x/"
			conn, _, err := (&websocket.Dialer{NetDialContext: c.Dial}).DialContext(t.Context(), url, nil)
			if err != nil {
				t.Fatal(err)
			}
			conn.SetReadDeadline(time.Now().Add(time.Minute))
			for i := 1; i <= 5; i++ {
				conn.WriteMessage(websocket.TextMessage, []byte("+"))
				if _, reply, err := conn.ReadMessage(); err != nil || string(reply) != fmt.Sprint(i) {
					t.Fatalf("reply %d = %q, %v", i, reply, err)
				}
			}
			return conn
		}
		wantMissing()
		var place admin.ObjectLocation
		if err := c.admin(via, "GET /object/location"+object+"&missing=ok", &place); err != nil || place.Owner != owner {
			t.Errorf("the location of the missing object = %+v, %v, want owner %s", place, err, owner)
		}
		for range 2 {
			conn := chat()
			c.add(via, "cold")
			var status inspect.ObjectStatus
			var top inspect.TopList
			err := errors.Join(c.admin(via, "GET /object"+object, &status), c.admin(via, "GET /top?limit=1", &top))
			if err != nil || status.ObjectLocation != place || status.Sockets != 1 || status.Keys != 1 || !status.Active ||
				len(top.Objects) != 1 || top.Objects[0].Name != "x" || top.Objects[0].Node != owner {
				t.Errorf("status = %+v, top = %+v, %v, want x on %s with a socket and a key", status, top, err, owner)
			}
			if err := c.admin(via, "DELETE /object"+object, nil); err != nil {
				t.Fatal(err)
			}
			if _, _, err := conn.ReadMessage(); !websocket.IsCloseError(err, websocket.CloseNormalClosure) {
				t.Errorf("the socket of the deleted object ends with %v, want code 1000", err)
			}
			conn.Close()
			time.Sleep(time.Second)
			wantMissing()
		}
	})
}
