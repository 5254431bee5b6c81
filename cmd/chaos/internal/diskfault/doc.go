// Package diskfault wraps a file system to inject slow syncs, hangs, sync errors and power loss. The
// mode is passed through a file (see [SetMode]), so another process can change it even while the
// node hangs.
package diskfault
