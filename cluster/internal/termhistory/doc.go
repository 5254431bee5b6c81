// Package termhistory records which leader wrote each part of a Raft log, so that replicas notice
// when their logs have diverged.
//
// Raft assumes that two entries with the same index and term are equal, and that a new leader has
// every committed entry. Both are false once a quorum of replicas has been replaced by older
// copies, for example by restoring volume snapshots. cluster/RECOVERY.md describes the protocol.
package termhistory
