// Package podfault injects process faults from an unprivileged container in a node's pod, running as
// the same user.
//
// PID 1 ignores SIGKILL and SIGSTOP from its own namespace. However, any process of the same user can lower
// the resource limits of PID 1. RLIMIT_CPU makes the kernel kill it, and RLIMIT_FSIZE simulates a full disk.
// Freezing needs SIGSTOP, so the pod must set shareProcessNamespace. The node is then no longer PID 1.
package podfault
