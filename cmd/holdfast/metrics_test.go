package main

import (
	"fmt"
	"maps"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
)

// Metrics follow the Prometheus naming conventions.
func TestMetricsLint(t *testing.T) {
	m := newTestNode(t)
	m.start()
	var ours strings.Builder
	for line := range strings.Lines(get(t, newClient(t, nil), m.adminURL+"/metrics")) {
		if strings.HasPrefix(strings.TrimPrefix(strings.TrimPrefix(line, "# HELP "), "# TYPE "), "holdfast_") {
			ours.WriteString(line)
		}
	}
	problems, err := promlint.New(strings.NewReader(ours.String())).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
	if n := strings.Count(ours.String(), "# TYPE"); n < 100 {
		t.Errorf("%d metrics were looked at, want more than 100", n)
	}
}

func TestNodeMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemNode(t)
		m.cfg.Limits.ProcessBytes = 1 << 40
		m.start()
		client := newClient(t, m.dial())
		before := scrapeOf(t, client, m.adminURL)
		before.want(t, "at first", map[string]float64{
			"ready": 1, "started": 1, "draining": 0, "shards": 4, "shards_owned": 4, "shards_without_owner": 0, "shards_under_replicated": 0, "replicas": 4,
			"nodes_up": 1, `nodes{state="in"}`: 1, "control_has_leader": 1, "control_leader": 1, "elections_won_total": 4,
			"ownerships_acquired_total": 4,
			"activations_limit":         100_000, "memory_budget_limit_bytes": 1 << 39, "memory_limit_bytes": 1 << 40,
			"requests_in_flight_limit": 16384, `requests_total{class="Counter",code="2xx"}`: 0, "storage_full": 0,
		})
		if free := before.value(t, "data_disk_free_bytes"); !math.IsNaN(free) {
			t.Errorf("free bytes of a file system without usage data = %v, want NaN", free)
		}

		post(t, client, m.object("Counter", "a")+"/increment")
		get(t, client, m.object("Counter", "a")+"/get")
		tryHTTP(t.Context(), client, http.MethodGet, m.object("Nobody", "a"), "")
		tryHTTP(t.Context(), client, http.MethodGet, m.url+"/elsewhere", "")
		for range 2 {
			request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, m.object("Counter", "b")+"/increment", http.NoBody)
			request.Header.Set("Idempotency-Key", "k")
			response, err := client.Do(request)
			if err != nil {
				t.Fatal(err)
			}
			response.Body.Close()
		}
		dialer := websocket.Dialer{NetDialContext: m.dial()}
		socket, _, err := dialer.DialContext(t.Context(), "ws://node:80/objects/ChatRoom/r", nil)
		if err != nil {
			t.Fatal(err)
		}
		closed := make(chan struct{})
		go func() {
			defer close(closed)
			for {
				if _, _, err := socket.ReadMessage(); err != nil {
					return
				}
			}
		}()
		if err := socket.WriteJSON(map[string]string{"type": "chat", "username": "ada", "text": "hi"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		during := scrapeOf(t, client, m.adminURL)
		during.want(t, "with a socket", map[string]float64{
			`requests_total{class="Counter",code="2xx"}`: 4, `requests_total{class="ChatRoom",code="1xx"}`: 1,
			`requests_total{class="none",code="4xx"}`:         2,
			`request_duration_seconds_count{class="Counter"}`: 4, `request_errors_total{reason="unknown_class"}`: 1,
			`request_errors_total{reason="not_found"}`: 1,
			`idempotent_requests_total{outcome="run"}`: 1, `idempotent_requests_total{outcome="replayed"}`: 1,
			"activations": 3, `activations_started_total{class="Counter"}`: 2, `activations_started_total{class="ChatRoom"}`: 1,
			`event_duration_seconds_count{kind="start"}`: 3, `event_wait_seconds_count{kind="message"}`: 1, "events_running": 0, "events_waiting": 0,
			`sockets{class="ChatRoom"}`: 1, `sockets_opened_total{class="ChatRoom"}`: 1, "socket_messages_total": 1,
			"sockets_awaiting_owner": 0, "hibernated_objects": 0,
		})
		for _, some := range []string{
			`broadcasts_total{class="ChatRoom"}`, "socket_frames_total", `frames_total{kind="open"}`,
			`commit_duration_seconds_count{outcome="committed"}`, `proposal_duration_seconds_count{outcome="committed"}`,
			"log_sync_duration_seconds_count", "log_written_bytes_total", "batch_bytes_count", "connections", "state_disk_bytes",
			"log_disk_bytes", "memory_used_bytes",
		} {
			if during.value(t, some) == 0 {
				t.Errorf("with a socket: holdfast_%s = 0, want something", some)
			}
		}
		time.Sleep(10 * time.Minute)
		scrapeOf(t, client, m.adminURL).want(t, "after a while", map[string]float64{
			"activations": 0, "hibernated_objects": 1, `activations_evicted_total{class="ChatRoom",hibernated="true"}`: 1,
			`activations_evicted_total{class="Counter",hibernated="false"}`: 2,
		})
		socket.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseNormalClosure, ""), time.Now().Add(time.Second))
		<-closed
		time.Sleep(10 * time.Minute)
		scrapeOf(t, client, m.adminURL).want(t, "in the end", map[string]float64{
			`sockets{class="ChatRoom"}`: 0, `sockets_closed_total{code="1000"}`: 1, "hibernated_objects": 0, "requests_in_flight": 0,
		})
		client.CloseIdleConnections()
	})
}

// metricsScrape is a parsed /metrics response.
type metricsScrape struct {
	families map[string]*metricFamily
	samples  map[string]float64 // keyed by the name and labels exactly as they appear in the response
}

type metricFamily struct {
	kind   string
	help   string
	labels map[string]map[string]bool // the values of each label, except the labels "le" and "quantile"
}

var (
	sampleLine = regexp.MustCompile(`^([a-zA-Z_:][a-zA-Z0-9_:]*)(?:\{(.*)\})? (\S+)$`)
	labelPair  = regexp.MustCompile(`([a-zA-Z_][a-zA-Z0-9_]*)="((?:[^"\\]|\\.)*)"`)
)

// scrapeOf fetches the metrics from an admin listener.
func scrapeOf(t *testing.T, client *http.Client, adminURL string) *metricsScrape {
	t.Helper()
	s, err := parseScrape(get(t, client, adminURL+"/metrics"))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func parseScrape(text string) (*metricsScrape, error) {
	s := &metricsScrape{families: make(map[string]*metricFamily), samples: make(map[string]float64)}
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if comment, ok := strings.CutPrefix(line, "# "); ok {
			what, rest, _ := strings.Cut(comment, " ")
			name, field, _ := strings.Cut(rest, " ")
			f := s.families[name]
			if f == nil {
				f = &metricFamily{labels: make(map[string]map[string]bool)}
				s.families[name] = f
			}
			if what == "HELP" {
				f.help = field
			} else {
				f.kind = field
			}
			continue
		}
		part := sampleLine.FindStringSubmatch(line)
		if part == nil {
			return nil, fmt.Errorf("no sample: %q", line)
		}
		value, err := strconv.ParseFloat(part[3], 64)
		if err != nil {
			return nil, err
		}
		s.samples[strings.TrimSuffix(line, " "+part[3])] = value
		f := s.family(part[1])
		if f == nil {
			return nil, fmt.Errorf("a sample without a type: %q", line)
		}
		for _, pair := range labelPair.FindAllStringSubmatch(part[2], -1) {
			if pair[1] == "le" || pair[1] == "quantile" {
				continue
			}
			if f.labels[pair[1]] == nil {
				f.labels[pair[1]] = make(map[string]bool)
			}
			f.labels[pair[1]][pair[2]] = true
		}
	}
	return s, nil
}

// family returns the metric that a sample belongs to.
func (s *metricsScrape) family(sample string) *metricFamily {
	if f := s.families[sample]; f != nil {
		return f
	}
	for _, suffix := range []string{"_bucket", "_sum", "_count"} {
		if name, ok := strings.CutSuffix(sample, suffix); ok && s.families[name] != nil {
			return s.families[name]
		}
	}
	return nil
}

// value returns the sample holdfast_<sample>, which must exist.
func (s *metricsScrape) value(t *testing.T, sample string) float64 {
	t.Helper()
	value, ok := s.samples["holdfast_"+sample]
	if !ok {
		t.Fatalf("there is no sample holdfast_%s", sample)
	}
	return value
}

// want checks the values of several samples.
func (s *metricsScrape) want(t *testing.T, when string, samples map[string]float64) {
	t.Helper()
	for _, sample := range slices.Sorted(maps.Keys(samples)) {
		if got := s.value(t, sample); got != samples[sample] {
			t.Errorf("%s: holdfast_%s = %v, want %v", when, sample, got, samples[sample])
		}
	}
}
