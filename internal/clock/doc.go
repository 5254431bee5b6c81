// Package clock decides whether a node's wall clock can be trusted, and bounds the true time if it
// cannot. It does no I/O: package peercheck supplies the other nodes' clocks and the stored time.
//
// A clock is trusted if it agrees with the median of the settled clocks of the cluster, which may
// include itself. A clock is settled unless it has jumped: it was set while the node ran, or the node
// started before its stored time or more than a day after it. A jump is indistinguishable from a
// correction or from a long downtime, so the clock settles again once its peers agree with it, or
// after SettleTime.
package clock
