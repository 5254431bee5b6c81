package events

// Stats says what a host holds now. Its parts are of slightly different moments.
type Stats struct {
	Activations    int
	Hibernated     int   // objects with sockets open that have left memory, as far as they were here before
	Waiting        int64 // events that wait for their object's gate for the first time
	Running        int64 // events that have begun and are not over
	Stuck          int64 // handlers that ran into their time limit and do not end
	Quarantined    int   // objects that were refused here and still are
	Damaged        int   // objects in this node's replicas that wait for a repair
	AlarmRuns      int   // under way
	AlarmsDeferred int   // objects whose alarm the platform could not run, and tries again soon
}
