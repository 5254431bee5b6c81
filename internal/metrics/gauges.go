package metrics

import (
	"crypto/x509"
	"math"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/internal/health"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/relay"
	"github.com/holdfast-dev/holdfast/transport/reload"
)

func (m *Registry) addHealth(cfg Config) {
	gauge := func(name, help string, value func() float64) {
		m.factory.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	gauge("started", "1 once the node has joined its cluster and opened its replicas (/startupz).", func() float64 {
		return boolValue(cfg.Health.Startup() == nil)
	})
	gauge("ready", "1 while the node is ready for client traffic (/readyz).", func() float64 { return boolValue(cfg.Health.Ready() == nil) })
	gauge("self_drained", "1 if the node is unhealthy and drained itself. It needs a restart.",
		func() float64 { return boolValue(cfg.Health.SelfDrainReason() != "") })
	gauge("memory_used_bytes", "Memory used by the Go runtime, excluding reclaimable garbage.",
		func() float64 { return float64(health.MemoryUsage()) })
	gauge("memory_limit_bytes", "Process memory limit, or 0 if there is none. The node drains itself at 90%.",
		func() float64 { return float64(cfg.MemoryLimit) })
	certificate := cfg.Certificate
	gauge("peer_certificate_expiry_timestamp_seconds",
		"Unix time at which the node's peer certificate expires, or +Inf if there is none.",
		func() float64 { return certificateExpiry(certificate) })
	gauge("peer_certificate_issue_timestamp_seconds",
		"Unix time from which the node's peer certificate is valid, or 0 if there is none.", func() float64 {
			if certificate == nil {
				return 0
			}
			return float64(certificate.Issued().Unix())
		})
	gauge("peer_certificate_invalid",
		"1 while the peer certificate files are invalid and the previous certificate remains in use.",
		func() float64 {
			return boolValue(certificate != nil && certificate.ReloadFailed())
		})
}

// RegisterFiles adds the gauges of the listeners' certificates, which are nil without TLS, and of
// all reloaded files other than the peer credentials.
func (m *Registry) RegisterFiles(public, admin *reload.Certificate, files []reload.Source) {
	for listener, certificate := range map[string]*reload.Certificate{"public": public, "admin": admin} {
		gauge := func(name, help string, none float64, of func(*x509.Certificate) time.Time) {
			m.factory.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: prometheus.Labels{"listener": listener}},
				func() float64 {
					if certificate == nil {
						return none
					}
					return float64(of(certificate.Get().Leaf).Unix())
				})
		}
		gauge("tls_certificate_expiry_timestamp_seconds", "Unix time at which a listener's certificate expires, or +Inf without TLS.",
			math.Inf(1), func(c *x509.Certificate) time.Time { return c.NotAfter })
		gauge("tls_certificate_issue_timestamp_seconds", "Unix time from which a listener's certificate is valid, or 0 without TLS.",
			0, func(c *x509.Certificate) time.Time { return c.NotBefore })
	}
	m.factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "config_files_invalid",
		Help: "1 while a reloaded file, other than the peer credentials, is invalid and its previous content remains in use.",
	}, func() float64 { return boolValue(slices.ContainsFunc(files, reload.Source.Invalid)) })
}

// RegisterWork adds the counter of the work of objects.
func (m *Registry) RegisterWork(total func() time.Duration) {
	m.factory.NewCounterFunc(prometheus.CounterOpts{
		Name: "work_seconds_total", Help: "Time that the code of objects has run, plus 50 µs per event. Ownership is balanced by its rate.",
	}, func() float64 { return total().Seconds() })
}

// certificateExpiry is +Inf for a node that has no certificate.
func certificateExpiry(certificate *link.Credentials) float64 {
	if certificate == nil {
		return math.Inf(1)
	}
	return float64(certificate.Expires().Unix())
}

// NodeSample is the state of a node at the time of one scrape.
type NodeSample struct {
	MaxActivations, MaxConnections, MaxRequests int

	Cluster    cluster.Status
	Metadata   map[string]cluster.Metadata
	Disk       cluster.DiskUsage
	LogBytes   uint64
	Standalone bool
	Draining   bool
	Host       events.Stats
	Store      store.Metrics
	Relay      relay.Stats
}

// sampledGauge is a gauge computed from a NodeSample.
type sampledGauge struct {
	desc   *prometheus.Desc
	values []string // label values
	value  func(p *NodeSample) float64
}

// nodeCollector computes all gauges of a scrape from a single NodeSample.
type nodeCollector struct {
	budget *membudget.Budget
	sample func() *NodeSample
	gauges []sampledGauge
}

// RegisterGauges adds the gauges that describe an open node. sample is called once per scrape.
func (m *Registry) RegisterGauges(budget *membudget.Budget, sample func() *NodeSample) {
	c := &nodeCollector{budget: budget, sample: sample}
	c.addRuntime()
	c.addMemory()
	m.factory.NewCounterFunc(prometheus.CounterOpts{
		Name: "memory_budget_evictions_total",
		Help: "WebSockets and requests dropped because their client was the largest consumer of an exhausted memory budget.",
	}, func() float64 {
		return float64(budget.Evictions())
	})
	c.addSockets()
	c.addReplicas()
	c.addDisks()
	c.addCluster()
	c.addMetadata()
	m.registerer.MustRegister(c)
}

func (c *nodeCollector) gauge(name, help string, value func(p *NodeSample) float64) {
	c.gauges = append(c.gauges, sampledGauge{desc: prometheus.NewDesc(name, help, nil, nil), value: value})
}

func (c *nodeCollector) labelled(name, help, label string, values map[string]func(p *NodeSample) float64) {
	desc := prometheus.NewDesc(name, help, []string{label}, nil)
	for v, value := range values {
		c.gauges = append(c.gauges, sampledGauge{desc: desc, values: []string{v}, value: value})
	}
}

// Describe implements prometheus.Collector.
func (c *nodeCollector) Describe(descs chan<- *prometheus.Desc) {
	for _, g := range c.gauges {
		descs <- g.desc
	}
}

// Collect implements prometheus.Collector.
func (c *nodeCollector) Collect(all chan<- prometheus.Metric) {
	p := c.sample()
	for _, g := range c.gauges {
		all <- prometheus.MustNewConstMetric(g.desc, prometheus.GaugeValue, g.value(p), g.values...)
	}
}

func (c *nodeCollector) addRuntime() {
	c.gauge("activations", "Objects in memory.", func(p *NodeSample) float64 { return float64(p.Host.Activations) })
	c.gauge("activations_limit", "Maximum number of objects in memory. At the limit, idle objects are evicted, then requests are rejected.",
		func(p *NodeSample) float64 { return float64(p.MaxActivations) })
	c.gauge("hibernated_objects",
		"Objects that were evicted from memory and have open WebSockets. After a shard moves, its objects "+
			"are counted only once they have been activated on this node.", func(p *NodeSample) float64 { return float64(p.Host.Hibernated) })
	c.gauge("quarantined_objects", "Quarantined objects on this node.",
		func(p *NodeSample) float64 { return float64(p.Host.Quarantined) })
	c.gauge("damaged_objects", "Damaged objects in this node's replicas. They are rejected until an operator repairs them.",
		func(p *NodeSample) float64 { return float64(p.Host.Damaged) })
	c.gauge("stuck_handlers", "Handlers that timed out and have not returned.",
		func(p *NodeSample) float64 { return float64(p.Host.Stuck) })
	c.gauge("events_waiting", "Events waiting for an input gate.", func(p *NodeSample) float64 { return float64(p.Host.Waiting) })
	c.gauge("events_running", "Events in progress, excluding tasks.",
		func(p *NodeSample) float64 { return float64(p.Host.Running) })
	c.gauge("alarms_running", "Alarm handlers running. The limit is 256.", func(p *NodeSample) float64 { return float64(p.Host.AlarmRuns) })
	c.gauge("alarms_in_backoff", "Objects waiting to retry an alarm that the runtime rejected or interrupted.",
		func(p *NodeSample) float64 { return float64(p.Host.AlarmsDeferred) })
	c.gauge("durable_call_age_seconds", "Age of the oldest durable call that objects on this node have sent and that is not delivered, or 0.",
		func(p *NodeSample) float64 { return p.Host.OldestCall.Seconds() })
	c.gauge("dead_letter_age_seconds", "Age of the oldest dead letter of the objects on this node, or 0.",
		func(p *NodeSample) float64 { return p.Host.OldestDeadLetter.Seconds() })
	c.gauge("connections_limit", "Maximum number of client connections.",
		func(p *NodeSample) float64 { return float64(p.MaxConnections) })
	c.gauge("requests_in_flight_limit", "Maximum number of client requests in flight.",
		func(p *NodeSample) float64 { return float64(p.MaxRequests) })
}

func (c *nodeCollector) addMemory() {
	held := make(map[string]func(p *NodeSample) float64)
	for _, kind := range membudget.Kinds() {
		held[kind.String()] = func(*NodeSample) float64 { return float64(c.budget.Held(kind)) }
	}
	c.labelled("memory_budget_used_bytes", "Bytes charged to the memory budget, by kind.", "kind", held)
	c.gauge("memory_budget_limit_bytes",
		"Size of the memory budget. Backpressure starts at 80%; at the limit, the largest consumers are dropped.",
		func(*NodeSample) float64 { return float64(c.budget.Limit()) })
}

func (c *nodeCollector) addSockets() {
	c.gauge("sockets_awaiting_owner", "Client WebSockets waiting for their object's shard to have an owner.",
		func(p *NodeSample) float64 { return float64(p.Relay.SocketsAwaitingOwner) })
	c.labelled("socket_links", "Open socket links to other nodes, by the role of the remote node.", "to",
		map[string]func(p *NodeSample) float64{
			"owner":   func(p *NodeSample) float64 { return float64(p.Relay.OwnerLinks) },
			"gateway": func(p *NodeSample) float64 { return float64(p.Relay.GatewayLinks) },
		})
	c.gauge("socket_link_queued_bytes", "Bytes queued on this node's socket links.",
		func(p *NodeSample) float64 { return float64(p.Relay.QueuedBytes) })
}

func (c *nodeCollector) addReplicas() {
	count := func(name, help string, is func(s group.Status) bool) {
		c.gauge(name, help, func(p *NodeSample) float64 { return float64(p.count(is)) })
	}
	c.gauge("shards", "Shards in the cluster.", func(p *NodeSample) float64 { return float64(p.Cluster.Total) })
	count("shards_owned", "Shards owned by this node.", func(s group.Status) bool { return s.Ownership != 0 })
	count("shards_under_replicated", "Shards owned by this node that have fewer reachable replicas than desired.",
		func(s group.Status) bool { return s.Healthy < s.Wanted })
	count("replicas", "Shard replicas on this node.", func(group.Status) bool { return true })
	count("replicas_stopped",
		"Replicas that stopped because they could not be opened, could not apply a log entry, or have diverged.",
		func(s group.Status) bool { return s.Stopped != nil })
	c.gauge("replicas_set_aside", "Copies of diverged or superseded replicas in the data directory. They stay until an operator deletes them.",
		func(p *NodeSample) float64 { return float64(p.Cluster.SetAside) })
	c.gauge("shards_differing", "Shards whose replicas differed and could not be repaired when this node last compared them.",
		func(p *NodeSample) float64 { return float64(p.Cluster.DifferingShards) })
	count("replicas_stalled", "Replicas that are not applying their committed entries.",
		func(s group.Status) bool { return s.Stalled })
	c.gauge("replica_lag_entries",
		"Largest lag, in log entries, of a reachable follower in the shards owned by this node.",
		func(p *NodeSample) (lag float64) {
			for _, s := range p.Cluster.Shards {
				lag = max(lag, float64(s.Lag))
			}
			return lag
		})
	c.gauge("in_flight_bytes", "Bytes of proposed write batches awaiting an outcome.",
		func(p *NodeSample) float64 { return float64(p.Cluster.InFlightBytes) })
}

func (p *NodeSample) count(is func(s group.Status) bool) (n int) {
	for _, shard := range p.Cluster.Shards {
		if is(shard) {
			n++
		}
	}
	return n
}

func (c *nodeCollector) addDisks() {
	c.gauge("log_stalled", "1 while the Raft log's disk is unresponsive. The node's shards fail over.",
		func(p *NodeSample) float64 { return boolValue(p.Cluster.LogStalled) })
	c.gauge("storage_full", "1 while writes are rejected for lack of disk space.",
		func(p *NodeSample) float64 { return boolValue(p.Cluster.StorageFull) })
	c.gauge("data_disk_free_bytes", "Free space on the data directory's file system, or NaN if unknown.",
		func(p *NodeSample) float64 { return p.diskValue(p.Disk.FreeBytes) })
	c.gauge("data_disk_size_bytes", "Size of the data directory's file system, or NaN if unknown.",
		func(p *NodeSample) float64 { return p.diskValue(p.Disk.SizeBytes) })
	c.gauge("data_disk_reserve_bytes", "Free space below which writes are rejected.",
		func(p *NodeSample) float64 { return float64(p.Disk.ReserveBytes) })
	c.gauge("log_disk_bytes", "Disk space used by the Raft log.", func(p *NodeSample) float64 { return float64(p.LogBytes) })
	c.gauge("state_disk_bytes", "Disk space used by the state store.", func(p *NodeSample) float64 { return float64(p.Store.DiskBytes) })
	c.gauge("state_compaction_debt_bytes", "Estimated compaction backlog of the state store.",
		func(p *NodeSample) float64 { return float64(p.Store.CompactionDebt) })
}

func (p *NodeSample) diskValue(bytes uint64) float64 {
	if p.Disk.SizeBytes == 0 {
		return math.NaN()
	}
	return float64(bytes)
}

// addMetadata reports on the entries that hold projects, log subscriptions and the revocation list.
func (c *nodeCollector) addMetadata() {
	c.labelled("metadata_used_ratio", "Used share of the cluster's 64 metadata entries, and of the 256 KiB of the largest entry.", "limit",
		map[string]func(p *NodeSample) float64{
			"entries": func(p *NodeSample) float64 { return float64(len(p.Metadata)) / cluster.MaxMetadataEntries },
			"bytes": func(p *NodeSample) float64 {
				largest := 0
				for _, entry := range p.Metadata {
					largest = max(largest, len(entry.Body))
				}
				return float64(largest) / cluster.MaxMetadataBytes
			},
		})
}

func (c *nodeCollector) addCluster() {
	c.gauge("draining", "1 once the node has started draining.", func(p *NodeSample) float64 { return boolValue(p.Draining) })
	c.gauge("control_has_leader", "1 while this node knows the leader of the control group.",
		func(p *NodeSample) float64 { return boolValue(p.Cluster.ControlLeader != "") })
	c.gauge("control_leader", "1 while this node leads the control group.",
		func(p *NodeSample) float64 { return boolValue(p.Cluster.LeadsControl) })
	c.gauge("shards_without_owner", "Shards without a confirmed owner. Reported by the control leader; 0 on other nodes.",
		func(p *NodeSample) float64 { return float64(p.ownerless()) })
	c.gauge("shards_moving",
		"Shards with a rebalance step pending. Reported by the control leader; 0 on other nodes.",
		func(p *NodeSample) float64 { return float64(len(p.Cluster.Rebalance.Steps) - p.lost()) })
	c.gauge("shards_lost", "Shards for which a majority of replicas lost their data, as far as this node knows.",
		func(p *NodeSample) float64 { return float64(p.Cluster.LostShards) })
	c.gauge("control_quorum_lost", "1 if a majority of the control group's voters lost their data.",
		func(p *NodeSample) float64 { return boolValue(p.Cluster.ControlLost) })
	state := func(state string) func(p *NodeSample) float64 {
		return func(p *NodeSample) float64 {
			return float64(p.nodes(func(n cluster.NodeStatus) bool { return n.State == state }))
		}
	}
	c.labelled("nodes", "Cluster members, by state.", "state", map[string]func(p *NodeSample) float64{
		"in": state(""), "leaving": state("leaving"), "left": state("left"), "gone": state("gone"),
	})
	c.gauge("nodes_up", "Cluster members that gossip reports as alive, excluding decommissioned nodes.",
		func(p *NodeSample) float64 {
			return float64(p.nodes(func(n cluster.NodeStatus) bool { return n.Alive && n.State != "left" }))
		})
}

func (p *NodeSample) nodes(is func(n cluster.NodeStatus) bool) (count int) {
	for _, node := range p.Cluster.Nodes {
		if is(node) {
			count++
		}
	}
	return count
}

// ownerless counts the shards without an owner. In a cluster, the rebalancer reports this number. A
// standalone node has no rebalancer, so it counts the shards that it does not own.
func (p *NodeSample) ownerless() int {
	if p.Standalone {
		return p.Cluster.Total - p.count(func(s group.Status) bool { return s.Ownership != 0 })
	}
	return p.Cluster.Rebalance.Ownerless
}

func (p *NodeSample) lost() (n int) {
	for _, move := range p.Cluster.Rebalance.Steps {
		if move.Step == placement.StepLost {
			n++
		}
	}
	return n
}

func boolValue(is bool) float64 {
	if is {
		return 1
	}
	return 0
}
