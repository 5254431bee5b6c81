package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
)

func TestLostBatchIsInvisible(t *testing.T) {
	var d traceLog
	class := behavior{
		start: func(context.Context, actor.State) error { d.add("start"); return nil },
		serve: routes{"/put": put, "/value": value}.serve,
	}.class()
	inBubble(t, class, func(b *testNode) {
		b.wantBody(b.begin("/put?key=k", "before"), "the first write", "")
		d.want(t, "start")
		b.Committer.Hold()
		lost := b.begin("/put?key=k", "lost")
		reader := b.begin("/value?key=k", "")
		after := b.begin("/put?key=k2", "lost too")
		b.Committer.SetOutcome(func(*hosttest.PendingCommit) hosttest.CommitOutcome { return hosttest.Reject })
		b.Committer.Release()
		b.wantErr(lost, "the lost write", actor.ErrRejected)
		b.wantErr(reader, "the read of it", actor.ErrRejected)
		b.wantErr(after, "the write after it", actor.ErrRejected)
		b.Committer.SetOutcome(nil)
		b.Committer.NextOwnership()
		b.wantBody(b.begin("/value?key=k", ""), "the value", "before")
		b.wantBody(b.begin("/value?key=k2", ""), "the second value", "-")
		d.want(t, "start")
	})
}

type outcomeCase struct {
	name string
	path string
	// lose is the number of the batch whose commit fails, counted from 1.
	lose     int
	rejected error // the caller's error if the batch is rejected
	unknown  error // the caller's error if the batch's outcome is unknown
}

func TestOutcomeOfLostBatch(t *testing.T) {
	class := behavior{serve: routes{
		"/put":  put,
		"/read": value,
		"/flush": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			if err := s.Storage().Put(r.Context(), "a", nil); err != nil {
				return err
			}
			if err := http.NewResponseController(w).Flush(); err != nil {
				return err
			}
			return s.Storage().Put(r.Context(), "b", nil)
		},
		"/sync": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			if err := s.Storage().Put(r.Context(), "a", nil); err != nil {
				return err
			}
			if err := s.Storage().Sync(r.Context()); err != nil {
				return err
			}
			return s.Storage().Put(r.Context(), "b", nil)
		},
		"/outside": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			if err := s.Outside(r.Context(), func(context.Context) error { return nil }); err != nil {
				return err
			}
			return s.Storage().Put(r.Context(), "b", nil)
		},
		"/call": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			inner, _ := http.NewRequest(http.MethodGet, "/read?key=k", http.NoBody)
			if _, err := s.NewObject("Thing").Do(r.Context(), inner); err != nil {
				return err
			}
			return s.Storage().Put(r.Context(), "b", nil)
		},
	}.serve}.class()
	rejected, unknown := actor.ErrRejected, actor.ErrOutcomeUnknown
	for _, c := range []outcomeCase{
		{"the only batch", "/put?key=k", 1, rejected, unknown},
		{"the first batch of two", "/flush", 1, rejected, unknown},
		{"the second batch of two", "/flush", 2, unknown, unknown},
		{"the batch before a sync", "/sync", 1, rejected, unknown},
		{"the batch after a sync", "/sync", 2, unknown, unknown},
		{"the batch after an outside function", "/outside", 1, unknown, unknown},
		{"the batch after a call", "/call", 1, unknown, unknown},
	} {
		for outcome, want := range map[hosttest.CommitOutcome]error{
			hosttest.Reject: c.rejected, hosttest.UnknownDropped: c.unknown, hosttest.UnknownApplied: c.unknown,
		} {
			inBubble(t, class, func(b *testNode) {
				b.Committer.Hold()
				b.Committer.SetOutcome(loseBatch(c.lose, outcome))
				call := b.begin(c.path, "v")
				reader := b.begin("/read?key=k", "")
				b.Committer.Release()
				synctest.Wait()
				if status, _ := call.Received(); status != 0 && c.path == "/flush" && c.lose == 2 {
					want = nil // the headers were sent, so the response is aborted
				}
				synctest.Wait()
				switch {
				case want == nil && call.Err() == nil:
					t.Errorf("%s, outcome %d: the response that was interrupted ended well", c.name, outcome)
				case want != nil:
					b.wantErr(call, fmt.Sprintf("%s, outcome %d", c.name, outcome), want)
				}
				if c.path == "/put?key=k" {
					// The read changed nothing, so it is safe to retry whether or not the write committed.
					b.wantErr(reader, "the read on top of "+c.name, actor.ErrRejected)
				}
				b.Committer.SetOutcome(nil)
				b.Committer.NextOwnership()
				b.wantBody(b.begin("/read?key=none", ""), "the next call", "-")
			})
		}
	}
}

func loseBatch(number int, outcome hosttest.CommitOutcome) func(*hosttest.PendingCommit) hosttest.CommitOutcome {
	seen := 0
	return func(*hosttest.PendingCommit) hosttest.CommitOutcome {
		if seen++; seen == number {
			return outcome
		}
		return hosttest.Apply
	}
}

func TestWriterBehindLostBatchGetsUnknown(t *testing.T) {
	class := behavior{serve: routes{
		"/put": put,
		"/sync": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			if err := s.Storage().Put(r.Context(), "a", []byte("v")); err != nil {
				return err
			}
			return s.Storage().Sync(r.Context())
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.Committer.Hold()
		syncing := b.begin("/sync", "")
		other := b.begin("/put?key=k", "v") // its batch is sealed while the first one syncs
		b.Committer.SetOutcome(loseBatch(2, hosttest.Reject))
		b.Committer.Step(2)
		b.wantErr(other, "the rejected write", actor.ErrRejected)
		// The synced write has committed, but the response depends on the other request's failed batch.
		b.wantErr(syncing, "the call with a committed write", actor.ErrOutcomeUnknown)
		if v := b.stored("a"); v != "v" {
			t.Errorf("the committed write is %q, want v", v)
		}
	})
}

func TestLostOwnership(t *testing.T) {
	gate := newLatch()
	class := behavior{serve: routes{
		"/put": put, "/value": value,
		"/wait": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			err := gate.outside(r.Context(), s)
			if !errors.Is(err, actor.ErrEnded) {
				t.Errorf("Outside over the end of an ownership = %v, want ErrEnded", err)
			}
			if err := s.Storage().Put(r.Context(), "late", nil); !errors.Is(err, actor.ErrEnded) {
				t.Errorf("Put after the end of an ownership = %v, want ErrEnded", err)
			}
			return nil
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		own := func(n uint64) {
			b.Committer.SetOwnership(n)
			for shard := range uint32(4) {
				b.Host.Shards().SetOwnership(shard, n)
			}
			synctest.Wait()
		}
		waiting := b.begin("/wait", "")
		b.Committer.Hold()
		write := b.begin("/put?key=k", "v")
		read := b.begin("/value?key=k", "")
		b.Committer.FailOwnership(actor.ErrNotOwner)
		own(0)
		// The write's batch was submitted and has no result yet, so the outcome is unknown.
		b.wantErr(write, "the write in flight", actor.ErrOutcomeUnknown)
		b.wantErr(read, "the read in flight", actor.ErrNotOwner)
		b.wantErr(waiting, "the call that waits outside", actor.ErrOutcomeUnknown)
		b.wantErr(b.begin("/value?key=k", ""), "a call without an owner", actor.ErrNotOwner)
		b.Committer.Release()
		gate.open()
		synctest.Wait()
		b.Committer.FailOwnership(nil)
		own(2)
		b.wantBody(b.begin("/value?key=late", ""), "what the old activation wrote", "-")
		b.wantBody(b.begin("/put?key=k", "new"), "a write of the new owner", "")
	})
}

func TestQueuedRequestsSurviveEpochChange(t *testing.T) {
	gate := newLatch()
	var d traceLog
	class := behavior{
		start: func(context.Context, actor.State) error { d.add("start"); return nil },
		serve: func(s actor.State, _ http.ResponseWriter, r *http.Request) {
			d.add("%s", r.URL.Path)
			if r.URL.Path == "/hold" {
				_ = s.BlockConcurrencyWhile(r.Context(), func(ctx context.Context) error { return gate.outside(ctx, s) })
			}
		},
	}.class()
	inBubble(t, class, func(b *testNode) {
		holding := b.begin("/hold", "")
		var queued []*hosttest.Call
		for i := range 4 {
			queued = append(queued, b.begin(fmt.Sprintf("/%d", i), ""))
		}
		b.Committer.NextOwnership()
		b.Host.Shards().SetOwnership(0, 2)
		b.Host.Shards().SetOwnership(1, 2)
		b.Host.Shards().SetOwnership(2, 2)
		b.Host.Shards().SetOwnership(3, 2)
		for i, c := range queued {
			b.wantBody(c, fmt.Sprintf("call %d", i), "")
		}
		b.wantErr(holding, "the call that ran", actor.ErrOutcomeUnknown)
		gate.open()
		d.want(t, "start /hold start /0 /1 /2 /3")
	})
}

// The loss of ownership and the outcomes of batches can arrive in any order. A request reported as rejected
// must never have been applied. If the outcomes arrive first, each caller gets the outcome of its own batch.
func TestOwnershipLossRacesWithCommits(t *testing.T) {
	// The test commits three batches and varies the outcome of the second. This map gives the error
	// that the second caller should get if that outcome arrives before ownership is lost.
	outcomes := map[hosttest.CommitOutcome]error{
		hosttest.Apply: nil, hosttest.Reject: actor.ErrRejected,
		hosttest.UnknownApplied: actor.ErrOutcomeUnknown, hosttest.UnknownDropped: actor.ErrOutcomeUnknown,
	}
	for outcome, reported := range outcomes {
		for _, responsesFirst := range []bool{true, false} {
			t.Run(fmt.Sprintf("outcome %d, responses first %t", outcome, responsesFirst), func(t *testing.T) {
				inBubble(t, behavior{serve: routes{"/put": put}.serve}.class(), func(b *testNode) {
					b.Committer.Hold()
					b.Committer.SetOutcome(loseBatch(2, outcome))
					var calls []*hosttest.Call
					for i := range 3 {
						calls = append(calls, b.begin(fmt.Sprintf("/put?key=%d", i), "v"))
					}
					b.Committer.FailOwnership(actor.ErrNotOwner) // rejects all new requests
					end := func() {
						for shard := range uint32(4) {
							b.Host.Shards().SetOwnership(shard, 0)
						}
						synctest.Wait()
					}
					respond := func() { b.Committer.Release(); synctest.Wait() }
					if responsesFirst {
						respond()
						end()
						b.wantErr(calls[0], "the batch before", nil)
						b.wantErr(calls[1], "the batch itself", reported)
						b.wantErr(calls[2], "the batch behind", reported)
					} else {
						end()
						respond()
					}
					for i, c := range calls {
						there := b.stored(fmt.Sprint(i)) != "-"
						switch err := c.Err(); {
						case err == nil && !there:
							t.Errorf("write %d was acknowledged and is not there", i)
						case err != nil && !errors.Is(err, actor.ErrOutcomeUnknown) && there:
							t.Errorf("write %d = %v, and it is there", i, err)
						}
					}
				})
			})
		}
	}
}
