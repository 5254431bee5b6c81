package raftnet

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"
)

var errNoPeers = errors.New("cluster: this node has no peers")

// SoloTransport is the raft.Transport of a node without peers. It receives nothing and fails every
// RPC.
type SoloTransport struct {
	Address raft.ServerAddress
}

// Consumer implements raft.Transport.
func (t SoloTransport) Consumer() <-chan raft.RPC { return nil }

// LocalAddr returns the replica's own address.
func (t SoloTransport) LocalAddr() raft.ServerAddress { return t.Address }

// AppendEntriesPipeline implements raft.Transport.
func (t SoloTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, errNoPeers
}

// AppendEntries implements raft.Transport.
func (t SoloTransport) AppendEntries(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error {
	return errNoPeers
}

// RequestVote implements raft.Transport.
func (t SoloTransport) RequestVote(raft.ServerID, raft.ServerAddress, *raft.RequestVoteRequest, *raft.RequestVoteResponse) error {
	return errNoPeers
}

// RequestPreVote implements raft.WithPreVote. Without this method, Raft would disable pre-votes.
func (t SoloTransport) RequestPreVote(raft.ServerID, raft.ServerAddress, *raft.RequestPreVoteRequest, *raft.RequestPreVoteResponse) error {
	return errNoPeers
}

// InstallSnapshot implements raft.Transport.
func (t SoloTransport) InstallSnapshot(raft.ServerID, raft.ServerAddress, *raft.InstallSnapshotRequest,
	*raft.InstallSnapshotResponse, io.Reader,
) error {
	return errNoPeers
}

// EncodePeer returns the address as bytes.
func (t SoloTransport) EncodePeer(_ raft.ServerID, address raft.ServerAddress) []byte {
	return []byte(address)
}

// DecodePeer is the reverse of EncodePeer.
func (t SoloTransport) DecodePeer(data []byte) raft.ServerAddress { return raft.ServerAddress(data) }

// SetHeartbeatHandler implements raft.Transport.
func (t SoloTransport) SetHeartbeatHandler(func(raft.RPC)) {}

// TimeoutNow implements raft.Transport.
func (t SoloTransport) TimeoutNow(raft.ServerID, raft.ServerAddress, *raft.TimeoutNowRequest, *raft.TimeoutNowResponse) error {
	return errNoPeers
}
