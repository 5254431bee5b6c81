package builtin

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

// script is a history of one object, one call a line: begin and end in seconds, client, outcome with status, call, body, answer.
// What begins with "final" was read in the end.
type line struct {
	begun, ended int
	client       int
	outcome      workload.Outcome
	status       int
	call, body   string
	answer       string
	final        bool
}

func historyOf(lines []line) []workload.Op {
	all := make([]workload.Op, len(lines))
	for i, l := range lines {
		all[i] = workload.Op{
			Number: i, Client: l.client, Object: "Class/1", Call: l.call, Body: l.body, Outcome: l.outcome, Status: l.status, Answer: l.answer,
			Begun: time.Duration(l.begun) * time.Second, Ended: time.Duration(l.ended) * time.Second, Final: l.final,
		}
	}
	return all
}

const (
	done    = workload.Done
	unknown = workload.Unknown
)

// Every check finds what it is there for, and lets pass what sound objects may answer.
func TestChecks(t *testing.T) {
	increment := func(begun int, outcome workload.Outcome, answer string) line {
		return line{begun, begun + 1, 0, outcome, 200, "POST /increment", "", answer, false}
	}
	value := func(answer string) line { return line{90, 91, 9, done, 200, "GET /get", "", answer, true} }
	event := func(begun int, outcome workload.Outcome, data, answer string) line {
		return line{begun, begun + 1, 0, outcome, 200, "POST /events", `{"eventType":"x","data":` + data + `}`, answer, false}
	}
	log := func(answer string) line {
		return line{90, 91, 9, done, 200, "GET /events?from=1&to=1000", "", answer, true}
	}
	set := func(begun int, outcome workload.Outcome, status int, expected, answer string) line {
		return line{begun, begun + 1, 0, outcome, status, "POST /events", `{"expectedVersion":` + expected + `}`, answer, false}
	}
	read := func(begun int, answer string) line {
		return line{begun, begun + 1, 1, done, 200, "GET /events", "", answer, false}
	}
	lock := func(client, begun int, answer string) line {
		return line{begun, begun + 1, client, done, 200, "POST /lock", `{"key":"it","ttl":10000}`, answer, false}
	}
	unlock := func(client, begun int) line {
		return line{begun, begun + 1, client, done, 200, "DELETE /lock/it", "", `{"released":true}`, false}
	}
	step := func(begun int, outcome workload.Outcome) line {
		return line{begun, begun + 1, 0, outcome, 200, "POST /go?name=a", "", "{}", false}
	}
	walked := func(first, second int) line {
		return line{90, 91, 9, done, 200, "GET /gone", "", fmt.Sprintf(`{"a":{"First":%d,"Second":%d}}`, first, second), true}
	}
	heard := func(client int, answer string) line {
		return line{80, 81, client, done, 0, callHear, "", answer, false}
	}
	edit := func(outcome workload.Outcome, text string) line {
		return line{1, 2, 0, outcome, 200, "POST /operations", `{"content":"` + text + `"}`, `{"version":1}`, false}
	}
	text := func(content string) line {
		return line{90, 91, 9, done, 200, "GET /document", "", `{"content":"` + content + `"}`, true}
	}
	alarm := line{1, 2, 0, done, 200, "POST /set", "", `{"name":"a"}`, false}
	rang := func(late string) line {
		return line{90, 91, 9, done, 200, "GET /rung", "", `{"waiting":0,"late":{` + late + `}}`, true}
	}
	awaited := func(outcome workload.Outcome, counts string) []line {
		return []line{{1, 2, 0, outcome, 0, "increment", "a", "", false}, {90, 91, 9, done, 200, "GET /counts", "", counts, true}}
	}
	tests := []struct {
		name     string
		workload workload.Workload
		history  []line
		want     string // part of the first anomaly; "" = none
	}{
		{"counts", counter{}, []line{increment(1, done, `{"value":1}`), increment(3, unknown, ""), value(`{"value":2}`)}, ""},
		{"a lost increment", counter{}, []line{increment(1, done, `{"value":1}`), value(`{"value":0}`)}, "lost"},
		{"an object that nobody could read", counter{}, []line{increment(1, done, `{"value":1}`)}, "nobody could read"},
		{
			"appends",
			events{},
			[]line{event(1, done, `"a"`, `{"version":1}`), event(3, unknown, `"b"`, ""), log(`{"events":[{"data":"a","version":1}],"currentVersion":1}`)},
			"",
		},
		{"a message counted once", awaits{}, awaited(done, `{"a":1}`), ""},
		{"a message with an unknown outcome", awaits{}, awaited(unknown, `{}`), ""},
		{"a message counted twice", awaits{}, awaited(done, `{"a":2}`), "2 times"},
		{"a lost message", awaits{}, awaited(done, `{}`), "lost"},
		{"a lost event", events{}, []line{event(1, done, `"a"`, `{"version":1}`), log(`{"events":[],"currentVersion":0}`)}, "lost"},
		{
			"compares and sets",
			register{},
			[]line{set(1, done, 200, "0", `{"version":1}`), set(3, unknown, 0, "1", ""), read(5, `{"currentVersion":2}`), set(7, done, 409, "1", "Conflict")},
			"",
		},
		{"a stale read", register{}, []line{set(1, done, 200, "0", `{"version":1}`), read(3, `{"currentVersion":0}`)}, "after version 1"},
		{
			"a write that two clients won",
			register{},
			[]line{set(1, done, 200, "0", `{"version":1}`), set(1, done, 200, "0", `{"version":1}`)},
			"no order",
		},
		{
			"a transfer that took effect twice",
			transfers{},
			[]line{
				event(1, unknown, `{"transfer":"t","amount":5}`, ""), event(3, done, `{"transfer":"t","amount":5}`, `{"version":2}`),
				log(`{"events":[{"data":{"transfer":"t","amount":5},"version":1},{"data":{"transfer":"t","amount":5},"version":2}],"currentVersion":2}`),
			},
			"2 times",
		},
		{
			"money that nobody has paid",
			transfers{},
			[]line{event(1, done, `{"transfer":"t","amount":5}`, `{"version":1}`), log(`{"events":[{"data":{"transfer":"t","amount":5},"version":1}],"currentVersion":1}`)},
			"sum is 5",
		},
		{
			"a lock that goes on",
			locks{},
			[]line{lock(1, 1, `{"acquired":true}`), lock(2, 3, `{"acquired":false}`), unlock(1, 5), lock(2, 6, `{"acquired":true}`)},
			"",
		},
		{"a lock that expires", locks{}, []line{lock(1, 1, `{"acquired":true}`), lock(2, 11, `{"acquired":true}`)}, ""},
		{"two holders", locks{}, []line{lock(1, 1, `{"acquired":true}`), lock(2, 3, `{"acquired":true}`), unlock(1, 5)}, "both held"},
		{
			"tokens that grow",
			locks{},
			[]line{lock(1, 1, `{"acquired":true,"fencingToken":1}`), unlock(1, 3), lock(2, 5, `{"acquired":true,"fencingToken":3}`)},
			"",
		},
		{
			"a token that comes again",
			locks{},
			[]line{lock(1, 1, `{"acquired":true,"fencingToken":2}`), unlock(1, 3), lock(2, 5, `{"acquired":true,"fencingToken":2}`)},
			"one before it had 2",
		},
		{"two steps", steps{}, []line{step(1, unknown), step(3, done), walked(1, 1)}, ""},
		{"a call that broke off", steps{}, []line{step(1, unknown), walked(1, 0)}, ""},
		{"a call that began twice", steps{}, []line{step(1, unknown), step(3, done), walked(2, 1)}, "began 2 times"},
		{"half a call that was acknowledged", steps{}, []line{step(1, done), walked(1, 0)}, "its second 0 times"},
		{"a call without its first step", steps{}, []line{step(1, unknown), walked(0, 1)}, "first step"},
		{"a conversation", chat{}, []line{heard(1, `[["a","b","c"]]`), heard(2, `[["b","c"],["d"]]`)}, ""},
		{"a gap", chat{}, []line{heard(1, `[["a","b","c"]]`), heard(2, `[["a","c"]]`)}, `after "a"`},
		{"a double", chat{}, []line{heard(1, `[["a","b","a"]]`)}, "twice"},
		{"edits", documents{}, []line{edit(done, "<1>"), edit(unknown, "<2>"), text("<1>")}, ""},
		{"a lost edit", documents{}, []line{edit(done, "<1>"), text("")}, "lost"},
		{"an edit that is there twice", documents{}, []line{edit(unknown, "<1>"), text("<1><1>")}, "2 times"},
		{"half an edit", documents{}, []line{edit(done, "<1>"), text("<1>x")}, "nobody wrote"},
		{"an alarm", alarms{}, []line{alarm, rang(`"a":120`)}, ""},
		{"a lost alarm", alarms{}, []line{alarm, rang("")}, "has not rung"},
		{"an early alarm", alarms{}, []line{alarm, rang(`"a":-3`)}, "3 ms early"},
		{"an alarm after an outage", alarms{}, []line{alarm, {3, 60, 0, unknown, 0, "POST /set", "", "", false}, rang(`"a":60000`)}, ""},
		{"a session that is lost", chat{}, []line{{1, 3, 0, done, 0, callAnew, "", "", false}}, "did not get its session back"},
		{"a session that has run out", chat{}, []line{{1, 40, 0, done, 0, callAnew, "", "", false}}, ""},
		{"a hole in a log", events{}, []line{event(1, done, `"a"`, `{"version":1}`), log(`{"events":[],"currentVersion":1}`)}, "lost"},
		{"a late alarm", alarms{}, []line{alarm, rang(`"a":60000`)}, "60000 ms late"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			found := test.workload.Check(historyOf(test.history))
			switch {
			case test.want == "" && len(found) > 0:
				t.Errorf("Check() = %v, want nothing", found[0].Text)
			case test.want != "" && (len(found) == 0 || !strings.Contains(found[0].Text, test.want)):
				t.Errorf("Check() = %v, want an anomaly with %q", found, test.want)
			}
		})
	}
}
