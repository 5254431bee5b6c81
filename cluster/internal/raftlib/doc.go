// Package raftlib is what this project knows of the insides of hashicorp/raft: its
// configuration for groups that are many and idle, its first entry, its members and its log
// lines. It is for the packages below cluster.
//
// A test fails when the library's version changes, and lists what to read again.
package raftlib
