package holdfast

import (
	"context"
	"math"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// registerEarlyGauges makes metrics of what can be told while the node waits for its
// peers, which may take long.
func registerEarlyGauges(n *Node, m *meters, cfg *settings) {
	gauge := func(name, help string, value func() float64) {
		m.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	gauge("started", "1 when the node has joined or formed its cluster and opened its replicas, as /startupz says.", func() float64 {
		return truth(n.health.hasStarted() == nil)
	})
	gauge("ready", "1 while clients may be sent here, as /readyz says.", func() float64 { return truth(n.Ready(context.Background()) == nil) })
	gauge("ailing", "1 when the node drained itself because it is not well. It needs a restart.",
		func() float64 { return truth(n.health.ailing.why() != "") })
	gauge("memory_needed_bytes", "Memory that the process needs, without what the garbage collector could give back.",
		func() float64 { return float64(memoryUse()) })
	gauge("memory_limit_bytes", "Memory that the process may take; near it the node drains itself. 0: there is no limit.",
		func() float64 { return float64(cfg.Limits.ProcessBytes) })
	certificate := cfg.Cluster.certificate()
	gauge("internal_certificate_expiry_timestamp_seconds",
		"When peers begin to refuse the node's certificate, in seconds since 1970; +Inf: never.",
		func() float64 { return certificateExpiry(certificate) })
	gauge("internal_certificate_issue_timestamp_seconds",
		"From when on peers accept the node's certificate, in seconds since 1970; 0: there is none.", func() float64 {
			if certificate == nil {
				return 0
			}
			return float64(certificate.Issued().Unix())
		})
	gauge("internal_certificate_refused",
		"1 while the files of the node's certificate for its peers hold something that cannot be used, so that the one from before is kept.",
		func() float64 {
			return truth(certificate != nil && certificate.Refused())
		})
}

// certificateExpiry is +Inf for a node that has no certificate.
func certificateExpiry(certificate *Key) float64 {
	if certificate == nil {
		return math.Inf(1)
	}
	return float64(certificate.Expires().Unix())
}

// snapshot is a node at a moment, of which one scrape is made.
type snapshot struct {
	cfg      *settings
	server   transport.ServerConfig
	cluster  cluster.Status
	disk     cluster.Disk
	logBytes uint64
	alone    bool // it has no network
	draining bool
	host     events.Stats
	store    store.Metrics
	relay    relay.Stats
}

func takeSnapshot(n *Node, cfg *settings) *snapshot {
	p := &snapshot{
		cfg: cfg, server: cfg.server(), cluster: n.cluster.Status(), disk: n.cluster.Disk(), logBytes: n.cluster.LogDiskBytes(),
		alone: n.peers == nil, draining: n.cluster.Draining(), host: n.host.Stats(),
	}
	_ = p.server.Validate()        // fills in defaults; the configuration was validated
	p.store, _ = n.store.Metrics() // closed: the last scrape of a node that stops
	if n.relay != nil {
		p.relay = n.relay.Stats()
	}
	return p
}

// snapshotGauge is a gauge of a snapshot.
type snapshotGauge struct {
	desc   *prometheus.Desc
	values []string // of its label, if it has one
	value  func(p *snapshot) float64
}

// nodeCollector makes the gauges of a whole scrape of one snapshot.
type nodeCollector struct {
	node   *Node
	cfg    *settings
	gauges []snapshotGauge
}

// registerGauges makes metrics of what can be asked at any time once the node is open.
func registerGauges(n *Node, m *meters, cfg *settings) {
	c := &nodeCollector{node: n, cfg: cfg}
	c.ofRuntime()
	c.ofMemory()
	m.NewCounterFunc(prometheus.CounterOpts{
		Name: "holders_ended_total",
		Help: "Sockets and calls that had to end because they, or others of their address, held too much memory.",
	}, func() float64 {
		return float64(n.ledger.Ended())
	})
	c.ofSockets()
	c.ofReplicas()
	c.ofDisks()
	c.ofCluster()
	m.registerer.MustRegister(c)
}

func (c *nodeCollector) gauge(name, help string, value func(p *snapshot) float64) {
	c.gauges = append(c.gauges, snapshotGauge{desc: prometheus.NewDesc(name, help, nil, nil), value: value})
}

func (c *nodeCollector) labelled(name, help, label string, values map[string]func(p *snapshot) float64) {
	desc := prometheus.NewDesc(name, help, []string{label}, nil)
	for v, value := range values {
		c.gauges = append(c.gauges, snapshotGauge{desc: desc, values: []string{v}, value: value})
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
	p := takeSnapshot(c.node, c.cfg)
	for _, g := range c.gauges {
		all <- prometheus.MustNewConstMetric(g.desc, prometheus.GaugeValue, g.value(p), g.values...)
	}
}

func (c *nodeCollector) ofRuntime() {
	c.gauge("activations", "Objects in memory.", func(p *snapshot) float64 { return float64(p.host.Activations) })
	c.gauge("activations_limit", "Objects that may be in memory; beyond it idle ones leave first, then calls are refused.",
		func(p *snapshot) float64 { return float64(p.cfg.Limits.Objects) })
	c.gauge("hibernated_objects",
		"Objects of this node's shards that left memory and have open sockets. Those of a shard that the node has just got "+
			"are not counted before they were in memory.", func(p *snapshot) float64 { return float64(p.host.Hibernated) })
	c.gauge("quarantined_objects", "Objects that this node refuses because they may harm it.",
		func(p *snapshot) float64 { return float64(p.host.Quarantined) })
	c.gauge("stuck_handlers", "Handlers that ran into their time limit and do not end.",
		func(p *snapshot) float64 { return float64(p.host.Stuck) })
	c.gauge("events_waiting", "Events that wait for their object's gate.", func(p *snapshot) float64 { return float64(p.host.Waiting) })
	c.gauge("events_running", "Events that have begun and are not over, tasks not counted.",
		func(p *snapshot) float64 { return float64(p.host.Running) })
	c.gauge("alarms_running", "Runs of Alarm under way; at 256 others wait.", func(p *snapshot) float64 { return float64(p.host.AlarmRuns) })
	c.gauge("alarms_resting", "Objects whose due alarm was refused or broken by the platform and waits to be tried again.",
		func(p *snapshot) float64 { return float64(p.host.AlarmRests) })
	c.gauge("connections_limit", "Connections of clients that may be open.",
		func(p *snapshot) float64 { return float64(p.server.Connections) })
	c.gauge("requests_under_way_limit", "Requests of clients that may be under way.",
		func(p *snapshot) float64 { return float64(p.server.Requests) })
}

func (c *nodeCollector) ofMemory() {
	held := make(map[string]func(p *snapshot) float64)
	for _, kind := range membudget.Kinds() {
		held[kind.String()] = func(*snapshot) float64 { return float64(c.node.ledger.Held(kind)) }
	}
	c.labelled("held_bytes", "Bytes that clients, peers and calls under way make the node hold, by what for.", "kind", held)
	c.gauge("held_limit_bytes",
		"Bytes that the node may be made to hold; from 80 % of it on large things arrive more slowly, and at it the dearest end.",
		func(p *snapshot) float64 { return float64(p.cfg.Limits.MemoryBytes) })
}

func (c *nodeCollector) ofSockets() {
	c.gauge("sockets_parked", "Open WebSockets of clients that wait for an owner of their object.",
		func(p *snapshot) float64 { return float64(p.relay.ParkedSockets) })
	c.labelled("socket_links", "Socket links to other nodes that are up: to owners of objects, and of gateways.", "to",
		map[string]func(p *snapshot) float64{
			"owner":   func(p *snapshot) float64 { return float64(p.relay.OwnerLinks) },
			"gateway": func(p *snapshot) float64 { return float64(p.relay.GatewayLinks) },
		})
	c.gauge("socket_link_queued_bytes", "Bytes that wait at this node's ends of all socket links.",
		func(p *snapshot) float64 { return float64(p.relay.QueuedBytes) })
}

func (c *nodeCollector) ofReplicas() {
	count := func(name, help string, is func(s group.Status) bool) {
		c.gauge(name, help, func(p *snapshot) float64 { return float64(p.count(is)) })
	}
	c.gauge("shards", "Shards of the cluster.", func(p *snapshot) float64 { return float64(p.cluster.Total) })
	count("shards_owned", "Shards that this node owns.", func(s group.Status) bool { return s.Ownership != 0 })
	count("shards_reduced", "Shards that this node owns and of which fewer replicas answer than there should be.",
		func(s group.Status) bool { return s.Healthy < s.Wanted })
	count("replicas", "Replicas of shards that this node holds.", func(group.Status) bool { return true })
	count("replicas_stopped",
		"Replicas that could not be opened, or met something that they must not skip, and take part no more.",
		func(s group.Status) bool { return s.Stopped != nil })
	count("replicas_stalled", "Replicas whose state stands still although entries are committed.",
		func(s group.Status) bool { return s.Stalled })
	c.gauge("replica_lag_entries",
		"Log entries that the follower lacks that is furthest behind, of those that answer in the shards that this node owns.",
		func(p *snapshot) (lag float64) {
			for _, s := range p.cluster.Shards {
				lag = max(lag, float64(s.Lag))
			}
			return lag
		})
	c.gauge("in_flight_bytes", "Bytes of batches proposed and not answered.",
		func(p *snapshot) float64 { return float64(p.cluster.InFlightBytes) })
}

func (p *snapshot) count(is func(s group.Status) bool) (n int) {
	for _, shard := range p.cluster.Shards {
		if is(shard) {
			n++
		}
	}
	return n
}

func (c *nodeCollector) ofDisks() {
	c.gauge("log_stalled", "1 while the disk of the log does not answer: the node is silent, and others take its shards.",
		func(p *snapshot) float64 { return truth(p.cluster.LogStalled) })
	c.gauge("storage_full", "1 while writes are refused for want of disk space.",
		func(p *snapshot) float64 { return truth(p.cluster.StorageFull) })
	c.gauge("data_disk_free_bytes", "Free bytes of the data directory's file system; NaN where it does not tell.",
		func(p *snapshot) float64 { return p.ofDisk(p.disk.FreeBytes) })
	c.gauge("data_disk_size_bytes", "Size of the data directory's file system; NaN where it does not tell.",
		func(p *snapshot) float64 { return p.ofDisk(p.disk.SizeBytes) })
	c.gauge("data_disk_reserve_bytes", "Free bytes below which writes are refused.",
		func(p *snapshot) float64 { return float64(p.disk.ReserveBytes) })
	c.gauge("log_disk_bytes", "Disk space of the log database.", func(p *snapshot) float64 { return float64(p.logBytes) })
	c.gauge("state_disk_bytes", "Disk space of the state database.", func(p *snapshot) float64 { return float64(p.store.DiskBytes) })
	c.gauge("state_compaction_debt_bytes", "Bytes that compactions of the state database are behind.",
		func(p *snapshot) float64 { return float64(p.store.CompactionDebt) })
}

func (p *snapshot) ofDisk(bytes uint64) float64 {
	if p.disk.SizeBytes == 0 {
		return math.NaN()
	}
	return float64(bytes)
}

func (c *nodeCollector) ofCluster() {
	c.gauge("draining", "1 once the node has begun to hand its shards over.", func(p *snapshot) float64 { return truth(p.draining) })
	c.gauge("control_has_leader", "1 while this node knows of a leader of the control group.",
		func(p *snapshot) float64 { return truth(p.cluster.ControlLeader != "") })
	c.gauge("control_leader", "1 while this node leads the control group.", func(p *snapshot) float64 { return truth(p.cluster.LeadsControl) })
	c.gauge("shards_without_owner", "Shards that nobody proves to own, as the control leader sees it; 0 on other nodes.",
		func(p *snapshot) float64 { return float64(p.ownerless()) })
	c.gauge("shards_moving",
		"Shards that are not where they belong or wait for something, as the control leader sees it; 0 on other nodes.",
		func(p *snapshot) float64 { return float64(len(p.cluster.Moves.Steps) - p.lost()) })
	c.gauge("shards_lost", "Shards of which a majority of the replicas has lost its disks, as the control leader sees it; 0 on other nodes.",
		func(p *snapshot) float64 { return float64(p.lost()) })
	state := func(state string) func(p *snapshot) float64 {
		return func(p *snapshot) float64 {
			return float64(p.nodes(func(n cluster.NodeStatus) bool { return n.State == state }))
		}
	}
	c.labelled("nodes", "Nodes of the cluster as its table has them, by state.", "state", map[string]func(p *snapshot) float64{
		"in": state(""), "leaving": state("leaving"), "left": state("left"), "gone": state("gone"),
	})
	c.gauge("nodes_up", "Nodes of the cluster, without those that have left, that gossip holds for alive as this node hears it.",
		func(p *snapshot) float64 {
			return float64(p.nodes(func(n cluster.NodeStatus) bool { return n.Alive && n.State != "left" }))
		})
}

func (p *snapshot) nodes(is func(n cluster.NodeStatus) bool) (count int) {
	for _, node := range p.cluster.Nodes {
		if is(node) {
			count++
		}
	}
	return count
}

// ownerless counts for itself on a node that has no others, and hence no control
// leader that looks.
func (p *snapshot) ownerless() int {
	if p.alone {
		return p.cluster.Total - p.count(func(s group.Status) bool { return s.Ownership != 0 })
	}
	return p.cluster.Moves.Ownerless
}

func (p *snapshot) lost() (n int) {
	for _, move := range p.cluster.Moves.Steps {
		if move.Step == placement.StepLost {
			n++
		}
	}
	return n
}

func truth(is bool) float64 {
	if is {
		return 1
	}
	return 0
}
