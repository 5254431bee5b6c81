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

// rpcVersion is the version of the peer RPC encoding: one version byte followed by JSON.
const peerVersion = 1

// peerRequest is an RPC request. At most one field is set; an empty request is a ping.
type peerRequest struct {
	Promise *promiseRequest       `json:"promise,omitempty"`
	Join    *table.Join           `json:"join,omitempty"`
	Leave   *control.LeaveRequest `json:"leave,omitempty"`
	Known   *control.KnownRequest `json:"known,omitempty"`
	// Report requests the node's report for a rebalancer round.
	Owned  *group.Look   `json:"owned,omitempty"`
	Change *group.Change `json:"change,omitempty"`
	Write  *table.Write  `json:"write,omitempty"`
	// View requests the node's contribution to an Overview.
	View *struct{} `json:"view,omitempty"`
}

type peerAnswer struct {
	control.Answer

	Promise  *promiseAnswer `json:"promise,omitempty"`
	Owned    []group.Report `json:"owned,omitempty"`
	Draining bool           `json:"draining,omitempty"`
	// Draining, Lost and Stopped are as in control.Report.
	Lost    []uint64 `json:"lost,omitempty"`
	Stopped []uint64 `json:"stopped,omitempty"`

	View *nodeView `json:"view,omitempty"`
}

func refusal(reason string) peerAnswer { return peerAnswer{Answer: control.Answer{Refused: reason}} }

var (
	errPeerCall    = errors.New("cluster: peer RPC: malformed message")
	errPeerRefused = errors.New("cluster: peer RPC: rejected")
)

func encodePeer(v any) ([]byte, error) {
	body, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("cluster: peer RPC: encode: %w", err)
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

// roundTrip sends a request through exchange and decodes the response. If there is no response, the
// outcome is unknown.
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

// serveRPC wraps a handler with request decoding and response encoding.
func answerPeer(answer func(context.Context, peerRequest) peerAnswer) func(context.Context, []byte) ([]byte, error) {
	return func(ctx context.Context, data []byte) ([]byte, error) {
		var q peerRequest
		if err := decodePeer(data, &q); err != nil {
			return nil, err
		}
		return encodePeer(answer(ctx, q))
	}
}
