package activity

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/peers"
)

const (
	// peerTimeout is how long a peer has to respond before it is reported as unreachable.
	peerTimeout = time.Second

	reportPath = "/activity"
	logPath    = "/activity/log"
)

// Report is the response to GET /activity. Its JSON encoding is stable.
type Report struct {
	Time          time.Time    `json:"time"`           // by the clock of the responding node
	LatencyBounds []float64    `json:"latency_bounds"` // upper bounds of the buckets of a Sample, in seconds
	Nodes         []NodeReport `json:"nodes"`          // sorted by name
	Unreachable   []string     `json:"unreachable"`
}

// NodeReport is the recent activity of one node. All its times are by that node's clock.
type NodeReport struct {
	Node      string      `json:"node"`
	Version   string      `json:"version"`
	AdminURL  string      `json:"admin_url"` // empty if the node has no admin listener
	Started   time.Time   `json:"started"`   // identifies the run of the node
	Time      time.Time   `json:"time"`
	Objects   int         `json:"objects"` // objects in memory
	Resources Resources   `json:"resources"`
	Backup    BackupState `json:"backup"`
	Problems  []string    `json:"problems"` // what an operator must fix on this node, one sentence each
	Traffic   []Sample    `json:"traffic"`  // omits seconds without traffic
	Events    []Event     `json:"events"`
}

// Resources is what a node uses now.
type Resources struct {
	Sockets int `json:"sockets"` // client WebSockets
	// CPUSeconds is the processor time that the process has used since it started, or 0 if that is
	// unknown. Processors is the number of processors that it may use at once.
	CPUSeconds       float64 `json:"cpu_seconds"`
	Processors       int     `json:"processors"`
	MemoryBytes      uint64  `json:"memory_bytes"`
	MemoryLimitBytes uint64  `json:"memory_limit_bytes"` // 0 if there is no limit
	DiskFreeBytes    uint64  `json:"disk_free_bytes"`    // of the data directory's file system
	DiskSizeBytes    uint64  `json:"disk_size_bytes"`    // 0 if unknown
}

// BackupState is a node's part in scheduled and continuous backups. The fields after Checked are those of
// backup.Health, which only the owner of shard 0 knows.
type BackupState struct {
	IntervalSeconds float64   `json:"interval_seconds"` // 0 if scheduled backups are disabled
	RPOSeconds      float64   `json:"rpo_seconds"`      // 0 if continuous backup is disabled
	Checked         bool      `json:"checked"`
	RestorableUntil time.Time `json:"restorable_until,omitzero"`
	LastFull        time.Time `json:"last_full,omitzero"`
	Problem         string    `json:"problem,omitempty"`
}

// Sources connects a Service to the other components of its node.
type Sources struct {
	Version, AdminURL string

	Objects   func() int // returns the number of objects in memory
	Resources func() Resources
	Backup    func() backup.Stats
	Problems  func() []string
	Members   peers.MembershipView
	Peers     *peers.AdminRPC // nil on a standalone node
}

// Service records the activity of its node, and collects that of all nodes. It starts no goroutine
// that outlives a call.
type Service struct {
	started time.Time
	traffic *traffic
	events  ring[Event]
	log     *LogBuffer
	streams chan struct{} // holds a value for each open log stream
	closed  chan struct{}

	sources Sources // set by Attach
}

// New returns a Service that serves the entries of log. It can record at once, and report after Attach.
func New(log *LogBuffer) *Service {
	return &Service{
		started: time.Now().UTC(), traffic: newTraffic(), events: ring[Event]{size: maxEvents}, log: log,
		streams: make(chan struct{}, maxStreams), closed: make(chan struct{}),
	}
}

// Attach completes the service. Call it before sources.Peers.Serve.
func (s *Service) Attach(sources Sources) {
	if s.sources = sources; sources.Peers == nil {
		return
	}
	sources.Peers.HandlePoll(reportPath, func(r *http.Request) (any, error) {
		seconds, err := strconv.Atoi(r.URL.Query().Get("seconds"))
		return s.localReport(seconds), err
	})
	sources.Peers.HandlePoll(logPath, func(r *http.Request) (any, error) {
		position, err := parseLogPosition(r.URL.Query())
		return s.localLog(position), err
	})
}

// Close ends the log streams, which would otherwise delay the shutdown of the admin listener. Call
// it once.
func (s *Service) Close() { close(s.closed) }

// Report collects the activity of all nodes. The query parameter "seconds" limits it to the most
// recent seconds.
func (s *Service) Report(r *http.Request) (Report, error) {
	seconds := 0
	if text := r.URL.Query().Get("seconds"); text != "" {
		var err error
		if seconds, err = strconv.Atoi(text); err != nil || seconds < 1 || seconds > trafficSeconds {
			return Report{}, &admin.Error{
				Status: http.StatusBadRequest, Code: "bad_seconds", Message: fmt.Sprintf("seconds must be 1 to %d.", trafficSeconds),
			}
		}
	}
	own := s.localReport(seconds)
	nodes, unreachable := collect(r.Context(), s, own, func(string) string { return reportPath + "?seconds=" + strconv.Itoa(seconds) })
	return Report{Time: own.Time, LatencyBounds: s.traffic.bounds, Nodes: nodes, Unreachable: unreachable}, nil
}

// localReport covers the given number of seconds. With 0, it covers everything that is retained.
func (s *Service) localReport(seconds int) NodeReport {
	now, from := time.Now().UTC(), time.Time{}
	if seconds > 0 {
		from = now.Add(-time.Duration(seconds) * time.Second)
	} else {
		seconds = trafficSeconds
	}
	stats := s.sources.Backup()
	state := BackupState{
		IntervalSeconds: stats.Interval.Seconds(), RPOSeconds: stats.RPO.Seconds(),
		Checked: stats.Checked, RestorableUntil: stats.RestorableUntil, LastFull: stats.LastFull, Problem: stats.Problem,
	}
	return NodeReport{
		Node: s.sources.Members.Node, Version: s.sources.Version, AdminURL: s.sources.AdminURL, Started: s.started, Time: now,
		Objects: s.sources.Objects(), Backup: state, Traffic: s.traffic.samples(now, seconds), Events: s.eventsSince(from),
		Problems: append([]string{}, s.sources.Problems()...), Resources: s.sources.Resources(),
	}
}

// collect polls each running peer at the path for its name. It returns the responses together with
// own, and the members that did not respond, both sorted by node name.
func collect[T any](ctx context.Context, s *Service, own T, path func(node string) string) (responses []T, unreachable []string) {
	members := s.sources.Members
	if s.sources.Peers == nil {
		return []T{own}, []string{}
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	others := members.Others()
	values, errs := make([]T, len(others)), make([]error, len(others))
	var polls sync.WaitGroup
	for i, peer := range others {
		polls.Go(func() { errs[i] = s.sources.Peers.Poll(ctx, peer.Node, path(peer.Node), &values[i]) })
	}
	polls.Wait()

	byNode := map[string]T{members.Node: own}
	unreachable = append([]string{}, members.Absent()...)
	for i, peer := range others {
		if errs[i] == nil {
			byNode[peer.Node] = values[i]
		} else {
			unreachable = append(unreachable, peer.Node)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		responses = append(responses, byNode[node])
		unreachable = slices.DeleteFunc(unreachable, func(name string) bool { return name == node })
	}
	slices.Sort(unreachable)
	return responses, slices.Compact(unreachable)
}
