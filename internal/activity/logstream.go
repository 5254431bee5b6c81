package activity

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/transport/admin"
)

const (
	// maxStreams limits a node's log streams, because each holds one of the admin listener's request
	// slots, which health checks also need.
	maxStreams = 8
	// streamInterval is the pause between two pages of a stream.
	streamInterval = time.Second
	// streamLifetime limits how long a stream outlives the removal of its token.
	streamLifetime = time.Minute
)

// LogPage is one line of the response to GET /logs. Its JSON encoding is stable.
type LogPage struct {
	Nodes       []NodeLog `json:"nodes"` // sorted by name
	Unreachable []string  `json:"unreachable"`
}

// NodeLog holds the entries of a node's log that the stream has not sent yet, oldest first.
type NodeLog struct {
	Node    string     `json:"node"`
	Started time.Time  `json:"started"` // identifies the run of the node
	Entries []LogEntry `json:"entries"`
}

// logPosition names the last entry of a node that a stream has sent.
type logPosition struct {
	started int64 // Unix nanoseconds
	number  uint64
}

func (p logPosition) query() string { return fmt.Sprintf("?started=%d&number=%d", p.started, p.number) }

func parseLogPosition(query url.Values) (logPosition, error) {
	started, err := strconv.ParseInt(query.Get("started"), 10, 64)
	number, err2 := strconv.ParseUint(query.Get("number"), 10, 64)
	return logPosition{started, number}, errors.Join(err, err2)
}

func (s *Service) localLog(after logPosition) NodeLog {
	if after.started != s.started.UnixNano() { // the position is from an earlier run
		after.number = 0
	}
	return NodeLog{Node: s.sources.Members.Node, Started: s.started, Entries: s.log.after(after.number)}
}

// StreamLogs is an [admin.StreamingResult] that writes one LogPage per line. The first has all
// retained entries of all nodes. Further pages follow every second for a minute, even if they have
// no entries, so that a client can tell a quiet cluster from a broken connection.
func (s *Service) StreamLogs(w http.ResponseWriter, r *http.Request) error {
	select {
	case s.streams <- struct{}{}:
		defer func() { <-s.streams }()
	default:
		return &admin.Error{
			Status: http.StatusTooManyRequests, Code: "busy",
			Message: fmt.Sprintf("The node already serves %d log streams. Close one, or use another node.", maxStreams),
		}
	}
	w.Header().Set("Content-Type", "application/jsonl")
	w.Header().Set("X-Accel-Buffering", "no") // makes nginx pass each page on at once
	positions := make(map[string]logPosition)
	for began := time.Now(); time.Since(began) < streamLifetime; {
		var page LogPage
		own := s.localLog(positions[s.sources.Members.Node])
		page.Nodes, page.Unreachable = collect(r.Context(), s, own, func(node string) string { return logPath + positions[node].query() })
		for _, log := range page.Nodes {
			if n := len(log.Entries); n > 0 {
				positions[log.Node] = logPosition{log.Started.UnixNano(), log.Entries[n-1].Number}
			}
		}
		err := errors.Join(json.NewEncoder(w).Encode(page), http.NewResponseController(w).Flush())
		if err != nil && r.Context().Err() == nil {
			return err
		}
		select {
		case <-time.After(streamInterval):
		case <-r.Context().Done():
			return nil
		case <-s.closed:
			return nil
		}
	}
	return nil
}
