package backup_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/internal/backup"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
)

func TestMain(m *testing.M) {
	if m.Run() != 0 {
		return
	}
	if err := clustersim.FindLeaks(); err != nil {
		panic(err)
	}
}

// journal is a class whose state shows exactly which writes it has. Each write adds a key and
// increments a counter.
type journal struct {
	state   actor.State
	storage actor.Storage
}

func newJournal(_ context.Context, s actor.State) (http.Handler, error) {
	return journal{s, s.Storage()}, nil
}

func (j journal) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, query := r.Context(), r.URL.Query()
	count, _, err := actor.Get[int](ctx, j.storage, "count")
	switch {
	case query.Has("socket"):
		if _, err = j.state.AcceptSocket(w, r, actor.SocketOptions{}); err == nil {
			return
		}
	case query.Has("fill"):
		size, _ := strconv.Atoi(query.Get("fill"))
		err = j.storage.Put(ctx, "fill", make([]byte, size))
	case query.Has("alarm"):
		after, _ := time.ParseDuration(query.Get("alarm"))
		err = j.storage.SetAlarm(ctx, time.Now().Add(after))
	case r.Method == http.MethodPost:
		count++
		err = errors.Join(err, actor.Put(ctx, j.storage, "count", count), actor.Put(ctx, j.storage, fmt.Sprint("entry/", count), true))
	default:
		entries, listErr := actor.List[bool](ctx, j.storage, actor.ListOptions{Prefix: "entry/"})
		if err = errors.Join(err, listErr); len(entries) != count {
			err = fmt.Errorf("%d entries, but the count is %d", len(entries), count)
		}
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	fmt.Fprint(w, count)
}

// SocketClose is a write.
func (j journal) SocketClose(ctx context.Context, _ actor.Socket, _ actor.CloseInfo) error {
	return j.Alarm(ctx, actor.AlarmInfo{})
}

// Alarm is a write.
func (j journal) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	count, _, err := actor.Get[int](ctx, j.storage, "count")
	return errors.Join(err, actor.Put(ctx, j.storage, "count", count+1), actor.Put(ctx, j.storage, fmt.Sprint("entry/", count+1), true))
}

const (
	objects = 12
	rpo     = 10 * time.Second
)

// testCluster is a simulated cluster of journals.
type testCluster struct {
	*clustersim.Cluster

	t      *testing.T
	client *http.Client
}

func newCluster(t *testing.T, shards int, configure func(*holdfast.Config)) testCluster {
	t.Helper()
	c := clustersim.New(t, 1, func(_ string, cfg *holdfast.Config) {
		cfg.Classes, cfg.Log = map[string]actor.Class{"Journal": {New: newJournal}}, slog.New(slog.DiscardHandler)
		if os.Getenv("BACKUP_TEST_LOG") != "" {
			cfg.Log = slog.New(slog.NewTextHandler(t.Output(), nil)).With("node", cfg.Name)
		}
		configure(cfg)
	})
	c.Shards = shards
	client := c.Client()
	client.Transport.(*http.Transport).MaxIdleConnsPerHost = -1 // an idle connection may lead to a node that has crashed
	client.Timeout = time.Minute                                // a node may lose power during a request
	return testCluster{c, t, client}
}

// startCluster forms a cluster, which the caller must close.
func startCluster(t *testing.T, nodes string, shards int, configure func(*holdfast.Config)) testCluster {
	t.Helper()
	c := newCluster(t, shards, configure)
	if err := c.Form(strings.Split(nodes, "")...); err != nil {
		c.Close()
		t.Fatal(err)
	}
	return c
}

func continuously(location string) func(*holdfast.Config) {
	return func(cfg *holdfast.Config) { cfg.Backup = &holdfast.BackupConfig{Location: location} }
}

func restoring(from holdfast.RestoreConfig) func(*holdfast.Config) {
	return func(cfg *holdfast.Config) { cfg.Restore = &from }
}

func (c testCluster) open(ctx context.Context, method, url string, body io.Reader, header ...string) (io.ReadCloser, error) {
	r, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return nil, err
	}
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	response, err := c.client.Do(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return nil, fmt.Errorf("status %d: %s", response.StatusCode, text)
}

func (c testCluster) try(method, url string, body io.Reader, header ...string) (string, error) {
	response, err := c.open(c.t.Context(), method, url, body, header...)
	if err != nil {
		return "", err
	}
	defer response.Close()
	text, err := io.ReadAll(response)
	return string(text), err
}

// call sends a request to a journal through some running node, and returns the journal's count.
func (c testCluster) call(method string, object int, query string, header ...string) int {
	c.t.Helper()
	text, err := c.try(method, fmt.Sprintf("%s/objects/Journal/%d/%s", c.Node(c.Up()[0]).URL(), object, query), nil, header...)
	if err != nil {
		c.t.Fatalf("%s of journal %d: %v", method, object, err)
	}
	count, _ := strconv.Atoi(text)
	return count
}

func (c testCluster) all(method string) (counts [objects]int) {
	c.t.Helper()
	for i := range counts {
		counts[i] = c.call(method, i, "")
	}
	return counts
}

func (c testCluster) writeAll() [objects]int { c.t.Helper(); return c.all(http.MethodPost) }

func (c testCluster) expect(want [objects]int) {
	c.t.Helper()
	if got := c.all(http.MethodGet); got != want {
		c.t.Errorf("the journals have %v, want %v", got, want)
	}
}

// metric returns the sum of a metric over the running nodes.
func (c testCluster) metric(series string) (sum float64) {
	c.t.Helper()
	for _, name := range c.Up() {
		text, err := c.try(http.MethodGet, c.Node(name).AdminURL()+"/metrics", nil)
		_, rest, found := strings.Cut(text, "\nholdfast_"+series+" ")
		if err != nil || !found {
			c.t.Fatalf("node %s has no metric %s: %v", name, series, err)
		}
		value, _ := strconv.ParseFloat(strings.Fields(rest)[0], 64)
		sum += value
	}
	return sum
}

// load writes to all journals until it is stopped, and records the counts that were acknowledged.
type load struct {
	stop func()

	mu    sync.Mutex
	acked []acknowledgement // oldest first
}

type acknowledgement struct {
	object, count int
	at            time.Time
}

// startLoad spreads the journals over the given nodes.
func (c testCluster) startLoad(via ...string) *load {
	ctx, cancel := context.WithCancel(context.Background())
	var writers sync.WaitGroup
	l := &load{stop: func() { cancel(); writers.Wait() }}
	for i := range objects {
		url := c.Node(via[i%len(via)]).URL()
		writers.Go(func() {
			for ctx.Err() == nil {
				if text, err := c.try(http.MethodPost, fmt.Sprintf("%s/objects/Journal/%d/", url, i), nil); err == nil {
					count, _ := strconv.Atoi(text)
					l.mu.Lock()
					l.acked = append(l.acked, acknowledgement{i, count, time.Now()})
					l.mu.Unlock()
				}
				time.Sleep(time.Duration(900+17*i) * time.Millisecond)
			}
		})
	}
	return l
}

// before returns the counts that were acknowledged before a time.
func (l *load) before(t time.Time) (counts [objects]int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range l.acked {
		if a.at.Before(t) {
			counts[a.object] = a.count
		}
	}
	return counts
}

// adminSource reads a cluster through one node, as the command line does.
type adminSource struct {
	c    testCluster
	url  string
	wrap func(shard int, stream io.ReadCloser) io.ReadCloser // may be nil
}

func (s adminSource) Cluster(context.Context) (info archive.ClusterInfo, err error) {
	text, err := s.c.try(http.MethodPost, s.url+backup.ClusterPath, nil)
	if err == nil {
		err = json.Unmarshal([]byte(text), &info)
	}
	return info, err
}

func (s adminSource) Shard(ctx context.Context, cluster string, shard int) (io.ReadCloser, string, error) {
	stream, err := s.c.open(ctx, http.MethodPost, fmt.Sprintf("%s%s%d?cluster=%s", s.url, backup.ShardPath, shard, cluster), nil)
	if err == nil && s.wrap != nil {
		stream = s.wrap(shard, stream)
	}
	return stream, "", err
}

func openArchive(t *testing.T, location string) *archive.Archive {
	t.Helper()
	a, err := archive.Open(archive.Config{Location: location})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Close)
	return a
}

func list(t *testing.T, location string) *archive.Catalog {
	t.Helper()
	catalog, err := openArchive(t, location).List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	return catalog
}

// restored returns the counts of a one-node cluster that starts from a backup.
func restored(t *testing.T, from holdfast.RestoreConfig) [objects]int {
	t.Helper()
	c := startCluster(t, "z", 2, restoring(from))
	defer c.Close()
	return c.all(http.MethodGet)
}

// inBubble runs a test in virtual time, with an empty directory for backups.
func inBubble(t *testing.T, test func(t *testing.T, location string)) {
	t.Helper()
	if testing.Short() {
		t.Skip("simulates several clusters")
	}
	t.Parallel()
	location := t.TempDir()
	clustersim.Bubble(t, func(t *testing.T) { t.Helper(); test(t, location) })
}
