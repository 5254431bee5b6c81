package javascript

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd"
)

// Console output from every node reaches the subscriber.
func TestTail(t *testing.T) {
	c := startCluster(t, 2)
	dir := t.TempDir()
	writeProject(t, dir, strings.Replace(counterSource(""), "return new Response(", `console.log("object", this.state.id.name, n); return new Response(`, 1))
	c.must("deploy", dir)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	listen := func(args ...string) *bufio.Scanner {
		read, write := io.Pipe()
		capture := &writeSignal{written: make(chan struct{})}
		go func() {
			args = append(append([]string{"tail"}, args...), "--admin", c.address(0, "--admin"))
			if code := cmd.Run(ctx, testProgram(), args, testStreams(write, capture)); code != 0 {
				t.Errorf("tail exits with code %d", code)
			}
			write.Close()
		}()
		<-capture.written
		return bufio.NewScanner(read)
	}
	all, one := listen("--class", "Counter"), listen("--class", "Counter", "--object", "5")
	// Nodes learn of a subscription asynchronously, so keep logging.
	var talk sync.WaitGroup
	talk.Go(func() {
		for ctx.Err() == nil {
			for i := range 10 {
				if ctx.Err() == nil {
					get(t, c.url(i%2)+fmt.Sprint("/?id=", i))
				}
			}
		}
	})
	for i := range 10 {
		expectLine(t, all, fmt.Sprintf("object %d ", i))
	}
	for range 3 {
		if !one.Scan() || !strings.Contains(one.Text(), "object 5 ") {
			t.Errorf("the subscription to one object got %q", one.Text())
		}
	}
	cancel()
	talk.Wait()
	for _, s := range []*bufio.Scanner{all, one} {
		for s.Scan() { // unblock the remaining output
		}
	}
}

func TestLogCapture(t *testing.T) {
	capture := new(logCapture)
	log := capture.wrap(slog.New(slog.DiscardHandler))
	say := func() {
		log.With("class", "a/Room", "object", "1").Info("one", "n", 1)
		log.With("script", "a").Info("two")
		log.With("class", "b/Room").Info("three")
		log.With("class", "Native").Info("four")
		log.Info("five")
	}
	say()
	if entries := capture.drain(); entries != nil {
		t.Errorf("without a subscription captured %v", entries)
	}
	capture.setSubscriptions(map[string]tailSubscription{"all": {Project: "a"}, "room": {Project: "a", Class: "Room"}, "other": {Project: "a", Object: "2"}})
	say()
	entries := capture.drain()
	if len(entries["all"]) != 2 || len(entries["room"]) != 1 || len(entries["other"]) != 0 || entries["room"][0].Text != "one  n=1" {
		t.Errorf("captured %v", entries)
	}
	for range 2 * maxCapturedEntries {
		say()
	}
	if n := len(capture.drain()["all"]); n != maxCapturedEntries {
		t.Errorf("captured %d entries, want %d", n, maxCapturedEntries)
	}
}

func TestTailBuffer(t *testing.T) {
	s := new(tailBuffer)
	add := func(n int) {
		if _, err := s.Add(t.Context(), make([]LogEntry, n)); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct{ add, from, entries, next int }{
		{3, 0, 3, 3}, {0, 3, 0, 3}, {2, 3, 2, 5}, {0, 77, 5, 5}, {maxBufferedEntries, 5, 1000, 1005}, {5, 0, 1000, 1010},
	} {
		add(step.add)
		if got, err := s.Read(t.Context(), step.from); err != nil || len(got.Entries) != step.entries || got.Next != step.next {
			t.Errorf("from %d: %d entries, next %d, %v, want %d and %d", step.from, len(got.Entries), got.Next, err, step.entries, step.next)
		}
	}
	if l := (tailSubscription{Until: time.Now()}); l.matches("a", new(LogEntry)) {
		t.Error("a subscription without a project matches")
	}
}
