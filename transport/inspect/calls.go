package inspect

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// The states of a Call.
const (
	CallPending   = "pending"   // a durable call that awaits delivery
	CallScheduled = "scheduled" // a named alarm
	CallFailed    = "failed"    // awaits its failure method
	CallDead      = "dead"      // a dead letter
)

func callStates() map[string]record.JobKind {
	return map[string]record.JobKind{
		CallPending: record.JobCall, CallScheduled: record.JobAlarm, CallFailed: record.JobFailure, CallDead: record.JobDead,
	}
}

// MaxOldestCalls is the default and maximum length of the list of a cluster's oldest calls.
const MaxOldestCalls = 100

// CallList is a list of durable calls and named alarms. Its JSON encoding is stable.
type CallList struct {
	Calls []Call    `json:"calls"`
	Next  string    `json:"next"` // the cursor of the next page of an object's calls; empty after the last one
	Time  time.Time `json:"time"` // when the list was made
}

// Call is a durable call or a named alarm.
type Call struct {
	ID       string           `json:"id"`
	State    string           `json:"state"`
	Object   admin.ObjectRef  `json:"object"`             // the sender, which stores the call
	Receiver *admin.ObjectRef `json:"receiver,omitempty"` // nil for an alarm
	Alarm    string           `json:"alarm,omitempty"`
	Method   string           `json:"method"`
	// Argument is null if it is too large for a list. A list that selects the call by its ID has it.
	Argument      json.RawMessage `json:"argument"`
	ArgumentBytes int             `json:"argument_bytes"`
	// Time is when a pending call was sent, for when an alarm is scheduled, or when a dead letter has failed.
	Time     time.Time `json:"time"`
	Next     time.Time `json:"next_attempt,omitzero"`
	Attempts uint64    `json:"attempts"`          // that have failed
	Error    string    `json:"error,omitempty"`   // of the last attempt, or of the failure method
	Code     string    `json:"code,omitempty"`    // why the call has failed
	Message  string    `json:"message,omitempty"` // the same, for people
	Unknown  bool      `json:"unknown"`           // it has failed, but may have had an effect
}

// CallChange is the response to OpRetryCalls and OpDiscardCalls. Its JSON encoding is stable.
type CallChange struct {
	Calls int `json:"calls"` // how many have matched
}

func (s *Service) refOf(t record.Target) admin.ObjectRef {
	return admin.ObjectRef{Class: s.cfg.Host.Classes().NameOf(t.Class), Name: t.Name, ID: t.ID.String()}
}

func jsonTime(millis int64) time.Time { return time.UnixMilli(min(millis, maxJSONMillis)).UTC() }

func (s *Service) describeCall(c record.StoredCall, maxArgumentBytes int) Call {
	call := Call{
		ID: c.ID.String(), Object: s.refOf(c.From), Alarm: c.Alarm, Method: c.Method, ArgumentBytes: len(c.Argument), Time: jsonTime(c.Time),
		Attempts: c.Retry.Attempts, Error: c.Retry.Error, Code: c.Failure.Code, Message: c.Failure.Message, Unknown: c.Failure.Unknown,
	}
	for state, kind := range callStates() {
		if kind == c.Job.Key.Kind() {
			call.State = state
		}
	}
	if len(c.Argument) <= maxArgumentBytes && jsonDepth(c.Argument) <= maxValueDepth {
		call.Argument = c.Argument
	}
	if c.To != (record.Target{}) {
		call.Receiver = new(s.refOf(c.To))
	}
	if call.State == CallDead {
		call.Time = jsonTime(c.Job.Due)
	} else {
		call.Next = jsonTime(c.Next)
	}
	return call
}

// callFilter returns what the parameters call and state of a request select.
func callFilter(query url.Values) (func(record.StoredCall) bool, error) {
	id := query.Get("call")
	kind, known := callStates()[query.Get("state")]
	if !known && query.Get("state") != "" {
		return nil, errorResponse(http.StatusBadRequest, "bad_state", "The state must be pending, scheduled, failed or dead.")
	}
	return func(c record.StoredCall) bool {
		return (!known || c.Job.Key.Kind() == kind) && (id == "" || c.ID.String() == id)
	}, nil
}

// listCalls needs no class, because calls outlive the class of their sender.
func (s *Service) listCalls(w http.ResponseWriter, r *http.Request, target record.Target) error {
	limit, after, err := pageOf(r)
	if err != nil {
		return err
	}
	match, err := callFilter(r.URL.Query())
	if err != nil {
		return err
	}
	list, argumentBytes := CallList{Calls: []Call{}, Time: time.Now().UTC()}, maxListedValueBytes
	if r.URL.Query().Get("call") != "" {
		argumentBytes = actor.MaxCallBytes
	}
	err = s.cfg.Host.ReadCommitted(r.Context(), []actor.ID{target.ID}, func() error {
		return s.cfg.Host.Calls().Visit(target.ID, record.JobKey(after), func(c record.StoredCall) bool {
			switch {
			case !match(c):
			case len(list.Calls) == limit:
				list.Next = encodeCursor(after)
			default:
				c.From.Class, c.From.Name = target.Class, cmp.Or(c.From.Name, target.Name) // an alarm omits them
				list.Calls, after = append(list.Calls, s.describeCall(c, argumentBytes)), string(c.Job.Key)
			}
			return list.Next == ""
		})
	})
	if err != nil {
		return unavailable(err)
	}
	return writeJSON(w, list)
}

// changeCalls retries or discards the calls of an object that a request selects.
func (s *Service) changeCalls(target record.Target, discard bool) admin.StreamingResult {
	return func(w http.ResponseWriter, r *http.Request) error {
		query := r.URL.Query()
		match, err := callFilter(query)
		if err != nil {
			return err
		}
		if query.Get("call") == "" && query.Get("state") == "" {
			return errorResponse(http.StatusBadRequest, "bad_state", "Select a call by its ID, or all calls in one state.")
		}
		ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
		defer cancel()
		changed, err := s.cfg.Host.Calls().Change(ctx, target.ID, discard, match)
		switch {
		case err != nil:
			return callsUnknown(err)
		case changed == 0 && query.Get("call") != "":
			return errorResponse(http.StatusNotFound, "no_call",
				"The object has no such call. It may have been delivered; see 'holdfast calls list'.")
		}
		return writeJSON(w, CallChange{Calls: changed})
	}
}

func callsUnknown(err error) error {
	return errorResponse(http.StatusServiceUnavailable, "outcome_unknown",
		"The change was interrupted: %v. It may have been applied to some of the calls; check with 'holdfast calls list'.", err)
}

// OldestCalls returns the cluster's oldest calls in the state that the request names, by default dead letters.
func (s *Service) OldestCalls(r *http.Request) (CallList, error) {
	limit, err := limitOf(r, MaxOldestCalls, MaxOldestCalls)
	if err != nil {
		return CallList{}, err
	}
	state := r.URL.Query().Get("state")
	if state == "" {
		state = CallDead
	} else if state != CallPending && state != CallFailed && state != CallDead {
		return CallList{}, errorResponse(http.StatusBadRequest, "bad_state", "Without an object, the state must be pending, failed or dead.")
	}
	ctx, stop := s.cfg.Context(r.Context())
	defer stop()
	list := CallList{Time: time.Now().UTC()}
	calls, err := askShards(ctx, s, callsPath, s.oldestLocal, url.Values{"state": {state}, "limit": {strconv.Itoa(limit)}})
	if err != nil {
		return CallList{}, errorResponse(http.StatusServiceUnavailable, "unavailable", "The list would be incomplete: %v. Try again.", err)
	}
	list.Calls = oldest(append([]Call{}, calls...), limit)
	return list, nil
}

func oldest(calls []Call, limit int) []Call {
	slices.SortStableFunc(calls, func(a, b Call) int { return a.Time.Compare(b.Time) })
	return calls[:min(limit, len(calls))]
}

func (s *Service) oldestLocal(ctx context.Context, parameters url.Values) (calls []Call, _ error) {
	limit, err := strconv.Atoi(parameters.Get("limit"))
	if err != nil {
		return nil, err
	}
	limit = min(max(limit, 1), MaxOldestCalls)
	err = s.readShards(ctx, parameters, func(shards []uint32) error {
		for _, shard := range shards {
			found, err := s.cfg.Host.Calls().Oldest(shard, callStates()[parameters.Get("state")], limit)
			if err != nil {
				return err
			}
			for _, c := range found {
				calls = append(calls, s.describeCall(c, maxListedValueBytes))
			}
			calls = oldest(calls, limit)
		}
		return nil
	})
	return calls, err
}
