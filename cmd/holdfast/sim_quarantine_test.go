package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	actorfault "github.com/holdfast-dev/holdfast/actor/fault"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// The node crashes partway through a long handler.
const (
	crasherRunTime = 2 * time.Second
	crashDelay     = 700 * time.Millisecond
)

// newCrasher returns a class with a slow /tick handler, during which the test kills the node.
func newCrasher() actor.Class {
	return actor.Class{New: func(context.Context, actor.State) (http.Handler, error) {
		return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/tick" {
				time.Sleep(crasherRunTime)
			}
		}), nil
	}}
}

// An object is quarantined if its owner crashes twice while the object is running. An operator can
// lift the quarantine through any node.
func TestClusterQuarantine(t *testing.T) { checkQuarantine(t, injectedBugs{}, nil) }

// The checks of TestClusterQuarantine must fail if crash marks, which record that a handler was
// running, are lost.
func TestQuarantineCatchesBugs(t *testing.T) {
	if testing.Short() && !underRace {
		t.Skip("slow")
	}
	t.Parallel()
	for name, f := range map[string]injectedBugs{
		"marks lost":        {commit: loseMarks},
		"marks not durable": actorBug(actorfault.VolatileMarks),
		"marks not counted": actorBug(actorfault.IgnoreMarks),
	} {
		t.Run(name, func(t *testing.T) { checkQuarantine(t, f, errNotQuarantined) })
	}
}

func checkQuarantine(t *testing.T, f injectedBugs, want error) {
	t.Helper()
	f.requireBuildTag(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 1, f)
		defer s.Close()
		b := quarantineTest{simulation: s, client: newClient(t, s.Network.Dial)}
		defer b.client.CloseIdleConnections()
		if err := b.run(); !errors.Is(err, want) {
			t.Errorf("quarantine: %v, want %v", err, want)
		}
	})
}

var errNotQuarantined = errors.New("an object that crashed two nodes is not quarantined")

// loseMarks drops each batch that contains a crash mark, but reports it as committed.
func loseMarks(c host.Committer, object actor.ID, ownership uint64, batch []byte, done func(error)) {
	if b, err := record.DecodeBatch(batch); err == nil && b.Quarantine != nil {
		go done(nil)
		return
	}
	c.Commit(object, ownership, batch, done)
}

// quarantineTest simulates an object that crashes its owners.
type quarantineTest struct {
	*simulation

	client *http.Client
	target record.Target
}

func (b *quarantineTest) run() error {
	if err := b.Form("a", "b", "c"); err != nil {
		return err
	}
	ids, _ := b.Node("a").Internals().Host.IDs("Crasher")
	id, err := ids.Named("x")
	if err != nil {
		return err
	}
	b.target = record.Target{Class: "Crasher", ID: id, Name: "x"}
	if err := b.handOver(); err != nil {
		return fmt.Errorf("while its shard is handed over: %w", err)
	}
	for crash := range 2 {
		if err := b.crashOwner(); err != nil {
			return fmt.Errorf("crash %d: %w", crash+1, err)
		}
	}
	owner, other, err := b.ownerAndOther()
	if err != nil {
		return err
	}
	if err := b.checkQuarantined(other); err != nil {
		return err
	}
	var view admin.QuarantineList
	if err := b.admin(http.MethodGet, owner, "/quarantine", &view); err != nil {
		return err
	}
	if len(view.Objects) != 1 || view.Objects[0].Class != "Crasher" || view.Objects[0].Name != "x" || view.Objects[0].Strikes != 2 {
		return fmt.Errorf("the owner lists %+v, want Crasher x with 2 strikes", view.Objects)
	}
	var done admin.ObjectRef
	if err := b.admin(http.MethodPost, other, "/object/clear-quarantine?class=Crasher&name=x", &done); err != nil {
		return err
	}
	if done.ID != id.String() {
		return fmt.Errorf("cleared %+v, want %s", done, id)
	}
	_, err = b.call(other, "/")
	return err
}

// handOver checks that a drain during the handler does not count as a crash.
func (b *quarantineTest) handOver() error {
	owner, _, err := b.ownerAndOther()
	if err != nil {
		return err
	}
	ticked := b.tick(owner)
	if err := b.Node(owner).Running().Drain(context.Background()); err != nil {
		return err
	}
	<-ticked
	next, _, err := b.ownerAndOther()
	if err != nil {
		return err
	}
	if next == owner {
		return errors.New("the drained node owns the shard")
	}
	if _, err := b.call(next, "/"); err != nil {
		return err
	}
	p, err := b.Node(next).Internals().Store.QuarantineState(b.target.ID)
	if err != nil {
		return err
	}
	if p != (record.QuarantineState{}) {
		return fmt.Errorf("the next owner found %+v, want nothing", p)
	}
	if err := b.Node(owner).Shutdown(); err != nil {
		return err
	}
	return b.restartNode(owner)
}

// crashOwner kills the owner during the handler.
func (b *quarantineTest) crashOwner() error {
	owner, other, err := b.ownerAndOther()
	if err != nil {
		return err
	}
	ticked := b.tick(other)
	b.Node(owner).Crash(false)
	<-ticked
	if err := b.Eventually("owners", b.Timeout(), b.Owned); err != nil {
		return err
	}
	// The new owner detects the crash when the object receives its next request.
	if _, err := b.call(other, "/"); err != nil && !isStatus(err, http.StatusServiceUnavailable) {
		return err
	}
	return b.restartNode(owner)
}

// restartNode starts a node and waits for the cluster to settle.
func (b *quarantineTest) restartNode(name string) error {
	b.Node(name).StartAsync()
	return errors.Join(b.Node(name).Wait(b.Timeout()),
		b.Eventually("a settled cluster", b.Timeout(), func() error { return b.Settled("a", "b", "c") }))
}

// tick starts the slow handler and waits long enough for the node to record that the handler is running.
func (b *quarantineTest) tick(gateway string) (over <-chan struct{}) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = b.call(gateway, "/tick") // any outcome is fine
	}()
	time.Sleep(crashDelay)
	return done
}

func (b *quarantineTest) ownerAndOther() (owner, other string, err error) {
	err = b.Eventually("an owner", b.Timeout(), func() error {
		if owner = b.OwnerOf(placement.ShardID(shardOfObject(b.target.ID))); owner == "" {
			return errors.New("no owner")
		}
		return nil
	})
	rest := slices.DeleteFunc(b.Up(), func(name string) bool { return name == owner })
	return owner, rest[0], err
}

// checkQuarantined checks the response through a node that is not the owner.
func (b *quarantineTest) checkQuarantined(gateway string) error {
	resp, err := b.call(gateway, "/")
	if err == nil {
		return errNotQuarantined
	}
	if !isStatus(err, http.StatusServiceUnavailable) {
		return err
	}
	seconds, err := strconv.Atoi(resp.Get("Retry-After"))
	if err != nil || seconds < 2 || seconds > 30 {
		return fmt.Errorf("Retry-After is %q, want the remainder of 30 s", resp.Get("Retry-After"))
	}
	return nil
}

func isStatus(err error, status int) bool {
	failure, ok := errors.AsType[*statusError](err)
	return ok && failure.status == status
}

// call sends a request to the object and returns the response headers.
func (b *quarantineTest) call(gateway, path string) (http.Header, error) {
	return b.request(http.MethodGet, "http://"+gateway+":80/objects/Crasher/x"+path, nil)
}

func (b *quarantineTest) admin(method, node, path string, into any) error {
	_, err := b.request(method, "http://"+node+":81/api/v1"+path, into)
	return err
}

func (b *quarantineTest) request(method, url string, into any) (http.Header, error) {
	request, err := http.NewRequestWithContext(b.t.Context(), method, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	response, err := b.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = &statusError{method: method, url: url, status: response.StatusCode, body: string(body)}
	}
	if err == nil && into != nil {
		err = json.Unmarshal(body, into)
	}
	return response.Header, err
}
