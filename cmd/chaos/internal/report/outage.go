package report

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/placement"
)

// Outage is a period in which a shard had requests but sent no response.
type Outage struct {
	Shard    int
	From, To time.Duration
}

// Length returns the duration of the outage.
func (g Outage) Length() time.Duration { return g.To - g.From }

// shardOf returns the shard of a "Class/ID" object. It fails if the ID is invalid or shards is 0.
func shardOf(object string, shards int) (shard int, ok bool) {
	const digits = 16 // hex digits of the first 8 bytes
	_, id, _ := strings.Cut(object, "/")
	if len(id) < digits || shards == 0 {
		return 0, false
	}
	first, err := strconv.ParseUint(id[:digits], 16, 64)
	return int(first % uint64(shards)), err == nil
}

// Outages returns the outages that lasted at least the given time, sorted by shard and start. Pass
// 0 for shards if their number is unknown. Outages then assumes placement.MaxShards, so that it
// never treats objects from different shards as sharing one.
func Outages(history []workload.Op, shards int, least time.Duration) (outages []Outage) {
	shards = cmp.Or(shards, placement.MaxShards)
	ops := make([][]workload.Op, shards)
	for _, o := range history {
		if shard, ok := shardOf(o.Object, shards); ok && o.Request != "received" {
			ops[shard] = append(ops[shard], o)
		}
	}
	for shard, of := range ops {
		outages = append(outages, outagesOf(shard, of, least)...)
	}
	return outages
}

func outagesOf(shard int, ops []workload.Op, least time.Duration) (outages []Outage) {
	slices.SortFunc(ops, func(a, b workload.Op) int { return cmp.Compare(a.End, b.End) })
	var lastResponse time.Duration // time of the last response
	waiting := time.Duration(-1)   // when clients began waiting for the next response, or -1
	for i, o := range ops {
		if since := max(o.Start, lastResponse); waiting < 0 || since < waiting {
			waiting = since
		}
		if o.Outcome == workload.Done || i == len(ops)-1 {
			if g := (Outage{shard, waiting, o.End}); g.Length() >= least {
				outages = append(outages, g)
			}
			lastResponse, waiting = o.End, -1
		}
	}
	return outages
}

// SinceResponse returns the time since each shard's last response. lastResponse holds the time of
// that response for each shard; SinceResponse first updates it in place from ops.
func SinceResponse(ops []workload.Op, lastResponse []time.Duration, at time.Duration) []time.Duration {
	for _, o := range ops {
		if shard, ok := shardOf(o.Object, len(lastResponse)); ok && o.Outcome == workload.Done {
			lastResponse[shard] = max(lastResponse[shard], o.End)
		}
	}
	silent := make([]time.Duration, len(lastResponse))
	for i, last := range lastResponse {
		if last > 0 { // a shard that has never responded is treated as unused
			silent[i] = max(0, at-last)
		}
	}
	return silent
}

// Expected reports whether a loss of quorum explains the outage. The outage must overlap a fault
// that breaks the quorum, and must end within the recovery period after that fault.
func Expected(g Outage, faults []Fault, recovery time.Duration) bool {
	for _, f := range faults {
		end := max(f.Recovered, f.Undone)
		if !f.Serving && g.From < end && g.To > f.Start && g.To <= end+recovery {
			return true
		}
	}
	return false
}

// outages is like Outages, but ignores the time that requests waited at a faulty node. The shard may
// have been available through other nodes.
func (r *Result) outages(history []workload.Op, least time.Duration) []Outage {
	var telling []workload.Op
	for _, o := range history {
		stuck := slices.ContainsFunc(r.Faults, func(f Fault) bool {
			return f.Serving && o.Start < f.Undone && o.End > f.Start && slices.Contains(f.Nodes, o.Node)
		})
		if stuck && o.Outcome != workload.Done {
			continue
		}
		if stuck {
			o.Start = o.End
		}
		telling = append(telling, o)
	}
	return Outages(telling, r.Shards, least)
}

// CheckOutages adds to r.Exceeded each outage that lasted at least the given time, unless a loss of
// quorum explains it.
func (r *Result) CheckOutages(history []workload.Op, most time.Duration) {
	for _, g := range r.outages(history, most) {
		if r.Shards > 0 && !Expected(g, r.Faults, most) {
			r.Exceeded = append(r.Exceeded, strings.TrimSuffix(fmt.Sprintf("shard %d was unavailable for %v (--max-gap is %v) starting at %s, %s",
				g.Shard, g.Length().Round(time.Millisecond), most, brief(g.From), r.when(g.From)), ", "))
		}
	}
}
