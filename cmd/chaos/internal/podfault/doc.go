// Package podfault injects faults into a node's process from another container in the same pod.
// That container needs no privileges, but must run as the same user as the node.
//
// The node is normally PID 1, which ignores SIGKILL and SIGSTOP from its own PID namespace. This
// package lowers the node's resource limits instead: RLIMIT_CPU makes the kernel kill the node, and
// RLIMIT_FSIZE simulates a full disk. Freezing a node does need SIGSTOP, so it works only if the
// pod sets shareProcessNamespace, which gives the node a PID other than 1.
package podfault
