package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

// Nodes ask each other for what is neither gossip nor Raft: one request and one
// answer, each a version byte and JSON.

// peerVersion is the newest form of requests and answers.
const peerVersion = 1

// peerRequest is what a node asks of another. Exactly one field is set.
type peerRequest struct {
	Promise *promiseRequest       `json:"promise,omitempty"`
	Join    *table.Join           `json:"join,omitempty"`
	Leave   *control.LeaveRequest `json:"leave,omitempty"`
	Known   *control.KnownRequest `json:"known,omitempty"`
	// Owned asks, at that look, what the node knows about the shards that it owns.
	Owned  *group.Look   `json:"owned,omitempty"`
	Change *group.Change `json:"change,omitempty"`
	Write  *table.Write  `json:"write,omitempty"`
	// View asks what the node would say of itself to an operator.
	View *struct{} `json:"view,omitempty"`
}

// peerAnswer has what was asked for, or why not.
type peerAnswer struct {
	control.Answer

	Promise *promiseAnswer `json:"promise,omitempty"`
	Owned   []group.Report `json:"owned,omitempty"`
	// Draining says that this node shall get no leadership any more.
	Draining bool `json:"draining,omitempty"`
	// Lost and Stopped are as in control.Report.
	Lost    []uint64 `json:"lost,omitempty"`
	Stopped []uint64 `json:"stopped,omitempty"`

	View *nodeView `json:"view,omitempty"`
}

// refusal is the answer to what is not done, for that reason.
func refusal(reason string) peerAnswer { return peerAnswer{Answer: control.Answer{Refused: reason}} }

var (
	// errPeerCall ends a call whose other end says what this version does not know.
	errPeerCall = errors.New("cluster: peer call: not what a peer says")
	// errPeerRefused is the answer of a peer that did not do what it was asked.
	errPeerRefused = errors.New("cluster: peer call: refused")
)

// encodePeer returns a request or an answer as it travels: a version byte and JSON.
func encodePeer(v any) ([]byte, error) {
	body, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("cluster: peer call: encode: %w", err)
	}
	return append([]byte{peerVersion}, body...), nil
}

func decodePeer(data []byte, v any) error {
	if len(data) == 0 || data[0] != peerVersion {
		return fmt.Errorf("%w: %w", errPeerCall, codec.ErrUnknownVersion)
	}
	if err := json.Unmarshal(data[1:], v); err != nil {
		return fmt.Errorf("%w: %w", errPeerCall, err)
	}
	return nil
}

// askPeer asks a node through exchange, and returns its answer. Whether a request without
// an answer was carried out is unknown.
func askPeer(node string, q peerRequest, exchange func([]byte) ([]byte, error)) (peerAnswer, error) {
	data, err := encodePeer(q)
	if err != nil {
		return peerAnswer{}, err
	}
	if data, err = exchange(data); err != nil {
		return peerAnswer{}, err
	}
	var a peerAnswer
	if err := decodePeer(data, &a); err != nil {
		return peerAnswer{}, err
	}
	if a.Refused != "" {
		return a, fmt.Errorf("%w by %s: %s", errPeerRefused, node, a.Refused)
	}
	return a, nil
}

// answerPeer serves a call of another node with that function.
func answerPeer(answer func(context.Context, peerRequest) peerAnswer) func(context.Context, []byte) ([]byte, error) {
	return func(ctx context.Context, data []byte) ([]byte, error) {
		var q peerRequest
		if err := decodePeer(data, &q); err != nil {
			return nil, err
		}
		return encodePeer(answer(ctx, q))
	}
}
