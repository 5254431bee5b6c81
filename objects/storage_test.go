package objects_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/objects"
)

// writeRecorder records the keys that a node commits.
type writeRecorder struct {
	node   *hosttest.Node
	random *regexp.Regexp // matches the random parts of keys

	mu     sync.Mutex // guards writes
	writes []string
}

func newWriteRecorder(t *testing.T) *writeRecorder {
	t.Helper()
	l := &writeRecorder{
		node:   hosttest.New(t, host.Config{Classes: objects.Classes()}),
		random: regexp.MustCompile(`/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`),
	}
	l.node.Committer.SetOutcome(func(c *hosttest.PendingCommit) hosttest.CommitOutcome {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, w := range c.Batch.Writes {
			sign := "+"
			if w.Delete {
				sign = "-"
			}
			l.writes = append(l.writes, sign+l.random.ReplaceAllString(w.Key, "/*"))
		}
		for _, job := range c.Batch.Jobs {
			sign := "+"
			if job.Value == nil {
				sign = "-"
			}
			l.writes = append(l.writes, sign+l.random.ReplaceAllString("alarm/"+string(job.Key[1:]), "/*"))
		}
		switch c.Batch.Alarm.Op {
		case record.AlarmSet:
			l.writes = append(l.writes, "+alarm")
		case record.AlarmDelete:
			l.writes = append(l.writes, "-alarm")
		case record.AlarmKeep:
		}
		return hosttest.Apply
	})
	return l
}

// drain returns the keys written since the last call.
func (l *writeRecorder) drain() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	writes := l.writes
	l.writes = nil
	slices.Sort(writes)
	return strings.Join(writes, " ")
}

// A request writes only the keys that it changes, and a rejected request writes none.
func TestKeysWrittenPerRequest(t *testing.T) {
	const number, next = "0000000000000001", "0000000000000002"
	tests := []struct{ class, method, path, body, writes string }{
		{"Counter", "GET", "/get", "", ""},
		{"Counter", "POST", "/increment", "", "+value"},
		{"UserSession", "POST", "/session", `{`, ""},
		{"UserSession", "POST", "/session", `{"userId":"u"}`, "+active/* +alarm/* +session/*"},
		{"UserSession", "POST", "/session", `{"userId":"u"}`, "+active/* +alarm/* +session/*"},
		{"UserSession", "GET", "/session/$id", "", "+active/*"},
		{"UserSession", "DELETE", "/session/$id", "", "-active/* -alarm/* -session/*"},
		{"ChatRoom", "GET", "/messages", "", ""},
		{"ChatRoom", "POST", "/messages", `{"username":"a"}`, ""},
		{"ChatRoom", "POST", "/messages", `{"username":"a","text":"b"}`, "+alarm +message/" + number},
		{"ChatRoom", "POST", "/messages", `{"username":"a","text":"b"}`, "+message/" + next},
		{"DocumentEditor", "GET", "/document", "", ""},
		{"DocumentEditor", "POST", "/operations", `{"type":"delete","position":0,"length":1,"version":0}`, ""},
		{"DocumentEditor", "POST", "/operations", `{"type":"insert","position":0,"content":"x","version":0}`, "+operation/" + number},
		{"GameSession", "GET", "/state", "", ""},
		{"GameSession", "POST", "/reset", "", "+gameState"},
		{"CoordinationService", "POST", "/lock", `{"key":"k","ownerId":"o","ttl":0}`, ""},
		{"CoordinationService", "POST", "/lock", `{"key":"k","ownerId":"o","ttl":5}`, "+alarm/k +lock/k +number"},
		{"CoordinationService", "POST", "/lock", `{"key":"k","ownerId":"p"}`, ""},
		{"CoordinationService", "POST", "/lock", `{"key":"k","ownerId":"o","ttl":9}`, "+alarm/k +lock/k"},
		{"CoordinationService", "DELETE", "/lock/k", `{"ownerId":"p"}`, ""},
		{"CoordinationService", "DELETE", "/lock/k", `{"ownerId":"o"}`, "-alarm/k -lock/k"},
		{
			"CoordinationService", "POST", "/queue", `{"queueName":"q/r","item":1}`,
			"+count/q%2Fr/7fffffffffffffff +item/q%2Fr/7fffffffffffffff/" + next + " +number",
		},
		{"CoordinationService", "GET", "/queue/q%2Fr", "", "-count/q%2Fr/7fffffffffffffff -item/q%2Fr/7fffffffffffffff/" + next},
		{"CoordinationService", "GET", "/queue/q", "", ""},
		{"EventStore", "GET", "/events", "", ""},
		{"EventStore", "POST", "/events", `{"eventType":"OrderCompleted"}`, ""},
		{"EventStore", "POST", "/events", `{"eventType":"OrderCompleted","data":{"total":1}}`, "+event/" + number},
		{"EventStore", "POST", "/snapshot", `{"projectionName":"activity_log"}`, "+row/activity_log/" + number + " +snapshot/activity_log"},
		{"EventStore", "POST", "/snapshot", `{"projectionName":"user_summary"}`, "+snapshot/user_summary"},
		{"EventStore", "GET", "/projection/user_summary", "", ""},
	}
	synctest.Test(t, func(t *testing.T) {
		l := newWriteRecorder(t)
		id := ""
		for _, test := range tests {
			target := l.node.Target(test.class, "a")
			resp, err := l.node.Call(target, test.method, strings.Replace(test.path, "$id", id, 1), test.body)
			if err != nil {
				t.Fatalf("%s %s: %v", test.method, test.path, err)
			}
			var response [60]byte
			n, _ := resp.Body.Read(response[:])
			if found := regexp.MustCompile(`^\{"id":"([^"]+)"`).FindSubmatch(response[:n]); found != nil {
				id = string(found[1])
			}
			synctest.Wait()
			if got := l.drain(); got != test.writes {
				t.Errorf("%s %s %s %s writes %q, want %q", test.class, test.method, test.path, test.body, got, test.writes)
			}
		}
	})
}

// After its last entry expires, an object has no alarm and no leftover data.
func TestAlarmClearedAfterExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newWriteRecorder(t)
		const day = 24 * time.Hour
		tests := []struct {
			class, path, body string
			ttl               time.Duration
			rest              bool // other keys remain after the entry has expired
		}{
			{"UserSession", "/session", `{}`, day, false},
			{"CoordinationService", "/lock", `{"key":"k","ownerId":"o"}`, 30 * time.Second, true},
			{"ChatRoom", "/messages", `{"username":"a","text":"b"}`, 7 * day, false},
		}
		for _, test := range tests {
			target := l.node.Target(test.class, "ends")
			l.node.MustCall(target, "POST", test.path, test.body)
			alarms := func() (due []int64) {
				if alarm, ok, _ := l.node.Store().Alarm(target.ID); ok {
					due = append(due, alarm.Due)
				}
				err := l.node.Host.Calls().Visit(target.ID, "", func(c record.StoredCall) bool {
					due = append(due, c.Next)
					return true
				})
				if err != nil {
					t.Fatal(err)
				}
				return due
			}
			if got, want := alarms(), time.Now().Add(test.ttl).UnixMilli(); !slices.Equal(got, []int64{want}) {
				t.Errorf("%s: alarms at %d, want one at %d", test.class, got, want)
			}
			time.Sleep(test.ttl + time.Millisecond)
			synctest.Wait()
			if got := alarms(); len(got) > 0 {
				t.Errorf("%s: alarms at %d after all has expired, want none", test.class, got)
			}
			if empty, err := l.node.Store().Empty(target.ID); err != nil || empty == test.rest {
				t.Errorf("%s: Empty() after all has expired = %v, %v, want %v", test.class, empty, err, !test.rest)
			}
		}
	})
}

func TestManyExpireAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newWriteRecorder(t)
		target := l.node.Target("CoordinationService", "many")
		const locks = 250
		for i := range locks {
			l.node.MustCall(target, "POST", "/lock", fmt.Sprintf(`{"key":"%d","ownerId":"o","ttl":1000}`, i))
		}
		l.drain()
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if got := strings.Count(l.drain(), "-lock/"); got != locks {
			t.Errorf("%d locks were deleted after they had expired, want %d", got, locks)
		}
		if got, want := l.node.MustCall(target, "GET", "/locks", ""), `{"locks":[]}`; got != want {
			t.Errorf("GET /locks = %s, want %s", got, want)
		}
	})
}
