package events

// Stats holds a host's gauges. They are not sampled atomically.
type Stats struct {
	Activations    int
	Hibernated     int   // objects that this host evicted with sockets still open
	Waiting        int64 // events that have not started yet
	Running        int64 // events that have started but not finished
	Stuck          int64 // handlers still running after their timeout
	Quarantined    int   // objects that this host has rejected and that are still in quarantine
	Damaged        int   // objects in this node's replicas that wait for a repair
	AlarmRuns      int   // alarm handlers in progress
	AlarmsDeferred int   // alarms that the runtime could not run and will retry
}
