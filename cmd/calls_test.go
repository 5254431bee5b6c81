package cmd

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

func TestCallCommands(t *testing.T) {
	t.Parallel()
	const gift actor.MethodRef[int, int] = "gift"
	var open atomic.Bool
	received := make(chan int, 1000)
	n := startPlayerNode(t, func(*holdfast.Config) {})
	type player struct{ actor.State }
	class := actor.ClassOf(func(_ context.Context, s actor.State) (*player, error) { return &player{s}, nil },
		actor.Method("put", func(p *player, ctx context.Context, to string) (any, error) {
			if to == "" {
				return nil, gift.Schedule(ctx, p.Storage(), "birthday", time.Now().Add(time.Hour), 1)
			}
			return nil, gift.Send(ctx, p.Object("arena/Player", to), 5)
		}),
		actor.Method(gift, func(_ *player, _ context.Context, coins int) (int, error) {
			if !open.Load() {
				return 0, &actor.Error{Status: 409, Code: "closed", Message: "Not\n\x1b[2Jtoday."}
			}
			received <- coins
			return 0, nil
		}))
	if err := n.SetClasses(map[string]actor.Class{"arena/Player": class}); err != nil {
		t.Fatal(err)
	}
	const senders = 120 // more than the cluster's list shows
	n.put("ann", "")
	n.put("ann", "bob")
	for i := range senders {
		n.put(fmt.Sprint(i), "bob")
	}
	delivered := func() {
		for pending := true; pending; {
			pending = strings.Contains(n.want(0, "", "calls list --state pending"), "pending")
		}
	}
	delivered()
	list := n.want(0, `ann \S+ scheduled alarm birthday gift .* ann \S+ dead arena/Player bob gift .* closed: Not \\u001b\[2Jtoday\.$`,
		"calls list P ann --limit 1 --all")
	id := regexp.MustCompile(`(\S+) dead`).FindStringSubmatch(list)[1]
	n.want(0, `"argument": 5`, "calls list P ann -o json --call "+id)
	n.want(0, `named alarms 1 pending calls 0`, "objects show P ann")
	n.want(exitFailure, "nothing was changed", "calls discard P ann --call "+id)
	n.want(exitUsage, "--call or --state", "calls discard P ann")
	n.want(exitUsage, "name an object", "calls discard --state pending")
	n.want(exitFailure, "bad_state", "calls list P ann --state late")
	n.want(0, "Discarded calls: 1", "calls discard -y P ann --call "+id)
	n.want(exitFailure, "no_call", "calls retry -y P ann --call "+id)
	open.Store(true)
	n.want(0, fmt.Sprint("Retried calls: ", senders), "calls retry -y --state dead")
	for range senders {
		<-received
	}
	n.want(0, "ERROR$", "calls list --state dead")

	open.Store(false)
	n.put("ann", "bob")
	delivered()
	if err := n.SetClasses(nil); err != nil { // the calls of a deleted class can still be discarded
		t.Fatal(err)
	}
	n.want(0, "ann .* dead", "calls list P ann")
	n.want(0, "Discarded calls: 1", "calls discard -y --state dead")
}

func TestDump(t *testing.T) {
	t.Parallel()
	n := startPlayerNode(t, func(*holdfast.Config) {})
	class := actor.ClassOf(func(_ context.Context, s actor.State) (actor.State, error) { return s, nil },
		actor.Method("put", func(s actor.State, ctx context.Context, rows string) (any, error) {
			_, err := sqlite.Open(s).Exec(ctx, `CREATE TABLE secrets AS SELECT 'hidden' AS s; CREATE TABLE "a""b" AS
				WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r LIMIT `+rows+`) SELECT i, zeroblob(iif(i > 1, 900000, 1)) AS b FROM r`)
			if err != nil {
				return nil, err
			}
			return nil, actor.Put(ctx, s.Storage(), "coins", 7)
		}))
	class.PrivateTables = []string{"secrets"}
	if err := n.SetClasses(map[string]actor.Class{"arena/Player": class}); err != nil {
		t.Fatal(err)
	}
	n.put("ann", "1")
	const ann = `"class":"arena/Player","name":"ann","id":"\w+"`
	n.want(0, `^\{"type":"object",`+ann+`\} \{"type":"key",`+ann+`,"key":"coins",.*"value":7,[^}]*\} `+
		`\{"type":"row",`+ann+`,"table":"a\\"b","row":\{"b":\{"hex":"00"\},"i":1\}\}$`, "objects dump P")
	n.want(0, `"table":"secrets","row":\{"s":"hidden"\}`, "objects dump P --include-private")
	n.want(exitFailure, "unknown_class", "objects dump Pub")
	n.want(exitFailure, "bad_cursor", "objects dump P --cursor OTk")
	if testing.Short() {
		return
	}
	n.put("bob", "12") // neither the node nor the command holds it in memory
	if rows := strings.Count(n.want(0, "^", "objects dump P"), `"type":"row"`); rows != 13 {
		t.Errorf("the dump has %d rows, want 13", rows)
	}
}
