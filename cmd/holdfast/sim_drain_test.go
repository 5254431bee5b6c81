package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	actorfault "github.com/holdfast-dev/holdfast/actor/fault"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/placement"
)

// callerDelay is how long the /run handler yields.
const callerDelay = 300 * time.Millisecond

// newCaller returns an object with a /run/NAME handler. The handler writes, yields, calls the object
// NAME, and writes again. The called object calls back into its caller.
func newCaller(_ context.Context, s actor.State) (http.Handler, error) {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		verb, other, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		var err error
		switch verb {
		case "run":
			err = errors.Join(
				actor.Put(r.Context(), s.Storage(), "begun", time.Now().UnixNano()),
				s.Outside(r.Context(), func(context.Context) error { time.Sleep(callerDelay); return nil }),
				callObject(r.Context(), s, other, "/ask/"+s.Name()),
				actor.Put(r.Context(), s.Storage(), "done", time.Now().UnixNano()))
		case "ask":
			err = callObject(r.Context(), s, other, "/tell")
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}), nil
}

func callObject(ctx context.Context, s actor.State, name, path string) error {
	stub := s.Object("Caller", name)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, path, http.NoBody)
	if err != nil {
		return err
	}
	response, err := stub.Do(ctx, request)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: status %d", path, response.StatusCode)
	}
	return errors.Join(err, response.Body.Close())
}

// A drain lets requests in flight finish, including their calls to objects on other shards that are
// being handed over. New requests go to the next owner.
func TestDrainWaitsForRequests(t *testing.T) { checkDrain(t, injectedBugs{}, nil) }

// The checks of TestDrainWaitsForRequests must fail if a drain does not wait for requests.
func TestDrainCatchesAbortedRequests(t *testing.T) {
	checkDrain(t, actorBug(actorfault.EarlyHandover), errAborted)
}

func checkDrain(t *testing.T, f injectedBugs, want error) {
	t.Helper()
	f.requireBuildTag(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 1, f)
		defer s.Close()
		if err := drainUnderLoad(t, s); !errors.Is(err, want) {
			t.Errorf("calls to shards that move: %v, want %v", err, want)
		}
	})
}

var errAborted = errors.New("a request was aborted")

func drainUnderLoad(t *testing.T, s *simulation) error {
	t.Helper()
	if err := s.Form("a", "b", "c"); err != nil {
		return err
	}
	// Each shard needs three callers and one callee.
	names := make([][]string, clustersim.Shards)
	ids, _ := s.Node("a").Internals().Host.IDs("Caller")
	for i := range 100 {
		name := fmt.Sprint("caller", i)
		id, err := ids.Named(name)
		if err != nil {
			return err
		}
		names[shardOfObject(id)] = append(names[shardOfObject(id)], name)
	}
	client := newClient(t, s.Network.Dial)
	defer client.CloseIdleConnections()
	var began []<-chan error
	call := func(gateway, name, path string) {
		responded := make(chan error, 1)
		began = append(began, responded)
		go func() {
			_, err := tryHTTP(t.Context(), client, http.MethodPost, "http://"+gateway+":80/objects/Caller/"+name+path, "")
			responded <- err
		}()
	}
	for shard, these := range names {
		for i, gateway := range []string{"a", "b", "c"} {
			call(gateway, these[i], "/run/"+these[3])                              // same shard
			call(gateway, these[i], "/run/"+names[(shard+1)%clustersim.Shards][3]) // another shard
		}
	}
	time.Sleep(callerDelay / 2)
	owner := s.OwnerOf(0)
	drained := make(chan error, 1)
	go func() { drained <- s.Node(owner).Running().Drain(context.WithoutCancel(t.Context())) }()
	time.Sleep(callerDelay / 4)
	for shard, these := range names {
		call("abc"[shard%3:shard%3+1], these[0], "/tell")
	}
	if err := <-drained; err != nil {
		return err
	}
	for shard := range placement.ShardID(clustersim.Shards) {
		if s.OwnerOf(shard) == owner {
			return fmt.Errorf("%s is drained and owns shard %d", owner, shard)
		}
	}
	var errs []error
	for _, responded := range began {
		if err := <-responded; err != nil {
			errs = append(errs, fmt.Errorf("%w: %w", errAborted, err))
		}
	}
	return errors.Join(errs...)
}
