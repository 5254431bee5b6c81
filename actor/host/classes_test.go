package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/objectadmin"
)

func TestNewReportsAllClassErrors(t *testing.T) {
	right := migratingClass(0, nil)
	with := func(change func(c *actor.Class)) actor.Class {
		c := right
		change(&c)
		return c
	}
	classes := map[string]actor.Class{
		"a/b":     right,
		"Empty":   {},
		"Method":  actor.ClassOf(func(context.Context, actor.State) (int, error) { return 0, nil }, actor.MethodOf[int]{}),
		"Old":     with(func(c *actor.Class) { c.Version = -1 }),
		"Stays":   with(func(c *actor.Class) { c.Version = 1 }),
		"Never":   with(func(c *actor.Class) { c.Migrate = rename(1) }),
		"Late":    with(func(c *actor.Class) { c.IdleTimeout = -time.Second }),
		"Full":    with(func(c *actor.Class) { c.Mailbox = -1 }),
		"Crowded": with(func(c *actor.Class) { c.Sockets = actor.MaxSockets + 1 }),
		"Light":   with(func(c *actor.Class) { c.MemoryBytes = -1 }),
		"Twin":    with(func(c *actor.Class) { c.IDName = "Late" }),
	}
	_, err := host.New(host.Config{Secret: make([]byte, 3), Classes: classes})
	if err == nil {
		t.Fatal("NewHost = nil, want an error")
	}
	for _, part := range []string{
		`class "a/b": the name must not contain a slash`, `class "Empty": it has no constructor`, `class "Method": method ""`,
		`class "Old": Version is -1`,
		`class "Stays": Version is 1 but Migrate is nil`, `class "Never": Migrate never runs`, `class "Late": IdleTimeout is -1s`,
		`class "Full": Mailbox is -1`, `class "Crowded": Sockets is 32769`, `class "Light": MemoryBytes is -1`,
		`classes "Late" and "Twin" would have the same objects`, "secret has 3 bytes",
	} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("the error does not say %q:\n%v", part, err)
		}
	}
}

func TestRenamedClassKeepsItsObjects(t *testing.T) {
	inBubbleOf(t, migratingClass(0, nil), host.Config{}, func(b *testNode) {
		b.MustCall(b.thing, "POST", "/put?key=k", "v")
		b.MustCall(b.thing, "GET", "/set?in=5m", "")
		delete(b.classes, "Thing")
		renamed := migratingClass(0, nil)
		renamed.IDName = "Thing"
		b.classes["Affair"] = renamed
		b.Restart()
		target := b.Target("Affair", "a")
		want(t, "the object of the renamed class", target, b.thing)
		want(t, "what it has", b.MustCall(target, "GET", "/get?key=k", ""), "v")
		other := b.Target("Affair", "b")
		b.MustCall(other, "GET", "/set?in=5m", "")
		advance(6 * time.Minute) // after eviction, alarms look up the class in the object's record
		want(t, "what its alarm did", b.stored("rang"), "yes")
		want(t, "what that of a new object did", b.MustCall(other, "GET", "/get?key=rang", ""), "yes")
		if _, ok := b.Host.IDs("Thing"); ok {
			t.Error("the old name is known")
		}
	})
}

func TestInternalClassesAndMethods(t *testing.T) {
	type quiz struct{}
	start := func(context.Context, actor.State) (*quiz, error) { return &quiz{}, nil }
	say := func(*quiz, context.Context, string) (string, error) { return "done", nil }
	class := actor.ClassOf(start, actor.Method("ask", say), actor.Method("grade", say).Internal())
	closed := class
	closed.Internal = true
	for name, test := range map[string]struct {
		class actor.Class
		path  string
		open  bool
	}{
		"a method of an open class":    {class, "/ask", true},
		"a private method":             {class, "/grade", false},
		"a private method in disguise": {class, "/%67rade", false},
		"a method of a closed class":   {closed, "/ask", false},
	} {
		o := actortest.NewObject(t, test.class, nil)
		status, _, err := o.Call("POST", test.path, `"x"`)
		if rejected := errors.Is(err, actor.ErrInternalOnly); rejected == test.open && status != http.StatusNotFound {
			t.Errorf("%s, called by a client: %d, %v, want it open: %t", name, status, err, test.open)
		}
		if strings.Contains(test.path, "%") {
			continue
		}
		if status, _, err := o.CallAsObject("POST", test.path, `"x"`); status != http.StatusOK || err != nil {
			t.Errorf("%s, called by an object: %d, %v, want 200", name, status, err)
		}
	}
}

func TestPerClassLimits(t *testing.T) {
	hold := newLatch()
	class := behavior{serve: func(s actor.State, w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/hold":
			hold.wait()
		case "/socket":
			if err := accept(s, w, r); err != nil {
				fail(w, err)
			}
		}
	}}.class()
	class.Mailbox, class.Sockets = 2, 1
	inBubble(t, class, func(b *testNode) {
		g := b.NewGateway()
		g.Dial(b.thing, "/socket")
		if _, call := g.StartDial(b.thing, "/socket", nil); call.Err() != nil {
			t.Error(call.Err())
		} else if status, body := call.Received(); status != http.StatusInternalServerError ||
			!strings.Contains(body, actor.ErrTooManySockets.Error()) {
			t.Errorf("the second socket: %d %s, want ErrTooManySockets", status, body)
		}
		b.begin("/hold", "")
		b.begin("/", "")
		b.begin("/", "")
		b.wantErr(b.begin("/", ""), "the third call that waits", actor.ErrMailboxFull)
		hold.open()
	})
}

func TestPerClassIdleTimeout(t *testing.T) {
	quick, usual := migratingClass(0, nil), migratingClass(0, nil)
	quick.IdleTimeout = 5 * time.Second
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": usual, "Quick": quick}, IdleTimeout: time.Minute}
	inBubbleWith(t, cfg, func(b *testNode) {
		b.get("/get?key=k")
		advance(time.Second)
		b.MustCall(b.Target("Quick", "a"), "GET", "/get?key=k", "")
		var there []int
		for _, wait := range []time.Duration{4 * time.Second, 2 * time.Second, 50 * time.Second, 4 * time.Second} {
			advance(wait)
			there = append(there, b.Host.Stats().Activations)
		}
		want(t, "objects in memory after 4, 6, 56 and 60 s", fmt.Sprint(there), "[2 1 1 0]")
	})
}

func TestEvictionUsesMemoryEstimates(t *testing.T) {
	large, small := migratingClass(0, nil), migratingClass(0, nil)
	large.MemoryBytes = 3 * actor.DefaultObjectBytes
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": small, "Large": large}, MaxActivations: 4}
	inBubbleWith(t, cfg, func(b *testNode) {
		there := func(class, name string) int {
			b.MustCall(b.Target(class, name), "GET", "/get?key=k", "")
			advance(1)
			return b.Host.Stats().Activations
		}
		want(t, "objects in memory", fmt.Sprint(
			there("Thing", "a"), there("Thing", "b"), there("Thing", "c"), // 3 of 4
			there("Large", "a"), // evicts Thing a and b
			there("Thing", "d"), // evicts c, the least recently used
			there("Large", "b"), // evicts all but d
		), "1 2 3 2 2 2")
		b.Restart()
		want(t, "one that alone is too large", there("Large", "a"), 1)
	})
}

// The data of a removed class is kept and counted until it is deleted.
func TestDataOfARemovedClass(t *testing.T) {
	const gone = 1100 // more than one page in each shard
	class := behavior{serve: func(s actor.State, w http.ResponseWriter, r *http.Request) {
		err := s.SetAutoReply(r.Context(), &actor.AutoReply{Request: "ping", Reply: "pong"})
		if err == nil && r.URL.Path == "/socket" {
			err = accept(s, w, r)
		} else if err == nil {
			err = errors.Join(s.Storage().Put(r.Context(), "k", nil), setAlarm(s, w, r))
		}
		if err != nil {
			fail(w, err)
		}
	}}.class()
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": class, "Gone": class}}
	inBubbleWith(t, cfg, func(b *testNode) {
		b.get("/?in=9h")
		kept, err := b.Store().KeyCount()
		if err != nil {
			t.Fatal(err)
		}
		g := b.NewGateway()
		for i := range gone {
			target := b.Target("Gone", fmt.Sprint(i))
			b.MustCall(target, "GET", "/?in=9h", "")
			if i%100 == 0 {
				g.Dial(target, "/socket")
			}
		}
		if _, err := b.Admin().Classes().DeleteObjects(b.t.Context(), "Gone"); !errors.Is(err, objectadmin.ErrClassServed) {
			t.Errorf("DeleteObjects of a class that is there = %v, want ErrClassServed", err)
		}
		delete(b.classes, "Gone")
		b.Restart()
		objects, shards, err := b.Admin().Classes().CountObjects(b.t.Context())
		if want := map[string]int{"Thing": 1, "Gone": gone}; err != nil || fmt.Sprint(objects, shards) != fmt.Sprint(want, 4) {
			t.Errorf("CountObjects() = %v, %d, %v; want %v, 4", objects, shards, err, want)
		}
		var full atomic.Bool
		full.Store(true) // for one batch
		b.Host.WrapCommitter(func(c host.Committer) host.Committer { return &overloadedCommitter{c, &full} })
		deleted, err := b.Admin().Classes().DeleteObjects(b.t.Context(), "Gone")
		if deleted != gone || err != nil || full.Load() {
			t.Errorf("DeleteObjects() = %d, %v; want %d", deleted, err, gone)
		}
		left, err := b.Store().KeyCount()
		if err != nil || left != kept {
			t.Errorf("%d keys are left in the database, %v; want %d", left, err, kept)
		}
	})
}

// overloadedCommitter rejects the first batch as overloaded.
type overloadedCommitter struct {
	host.Committer
	full *atomic.Bool
}

func (c *overloadedCommitter) Commit(object actor.ID, ownership uint64, batch []byte, done func(error)) {
	if c.full.Swap(false) {
		done(actor.ErrOverloaded)
		return
	}
	c.Committer.Commit(object, ownership, batch, done)
}

// DeleteObjects returns no error when it is cancelled, but does when a batch is lost.
func TestInterruptedDeletion(t *testing.T) {
	inBubbleOf(t, migratingClass(0, nil), host.Config{}, func(b *testNode) {
		b.MustCall(b.thing, "POST", "/put?key=k", "v")
		delete(b.classes, "Thing")
		b.Restart()
		b.Committer.Hold()
		ctx, cancel := context.WithCancel(b.t.Context())
		go func() { synctest.Wait(); cancel() }()
		if deleted, err := b.Admin().Classes().DeleteObjects(ctx, "Thing"); deleted != 0 || err != nil {
			t.Errorf("DeleteObjects that is cut short = %d, %v; want 0", deleted, err)
		}
		b.Committer.SetOutcome(func(*hosttest.PendingCommit) hosttest.CommitOutcome { return hosttest.UnknownDropped })
		b.Committer.Release()
		if deleted, err := b.Admin().Classes().DeleteObjects(b.t.Context(), "Thing"); deleted != 0 || err == nil {
			t.Errorf("DeleteObjects whose batch is lost = %d, %v; want an error", deleted, err)
		}
	})
}
