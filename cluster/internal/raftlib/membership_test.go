package raftlib

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestMembership(t *testing.T) {
	voter := func(id raft.ServerID) raft.Server { return raft.Server{ID: id} }
	nonvoter := func(id raft.ServerID) raft.Server { return raft.Server{ID: id, Suffrage: raft.Nonvoter} }
	for _, tt := range []struct {
		name                    string
		servers                 []raft.Server
		alone, followers, peers bool
	}{
		{"none", nil, false, false, false},
		{"the only one", []raft.Server{voter("me")}, true, false, false},
		{"with a non-voter", []raft.Server{voter("me"), nonvoter("a")}, true, true, false},
		{"with a voter", []raft.Server{voter("me"), voter("a")}, false, true, true},
		{"not a voter", []raft.Server{nonvoter("me"), voter("a")}, false, true, true},
		{"not there any more", []raft.Server{voter("a")}, false, true, true},
	} {
		m := NewMembership(raft.Configuration{Servers: tt.servers}, 1, "me")
		if m.Alone != tt.alone || m.Followers != tt.followers || m.Peers != tt.peers {
			t.Errorf("%s: alone %v, followers %v, peers %v, want %v, %v, %v", tt.name, m.Alone, m.Followers, m.Peers, tt.alone,
				tt.followers, tt.peers)
		}
	}
}
