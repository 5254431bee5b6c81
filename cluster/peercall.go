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
const rpcVersion = 1

// peerRequest is an RPC request. At most one field is set; an empty request is a ping.
type peerRequest struct {
	Promise      *promiseRequest              `json:"promise,omitempty"`
	Join         *table.JoinNode              `json:"join,omitempty"`
	Decommission *control.DecommissionRequest `json:"leave,omitempty"`
	Membership   *control.MembershipRequest   `json:"known,omitempty"`
	// Report requests the node's report for a rebalancer round.
	Report *group.Look          `json:"owned,omitempty"`
	Change *group.Change        `json:"change,omitempty"`
	Write  *table.WriteMetadata `json:"write,omitempty"`
	// View requests the node's contribution to an Overview.
	View *struct{} `json:"view,omitempty"`
}

type peerResponse struct {
	control.Response

	Promise  *promiseResponse `json:"promise,omitempty"`
	Owned    []group.Report   `json:"owned,omitempty"`
	Draining bool             `json:"draining,omitempty"`
	// Draining, Lost and Stopped are as in control.Report.
	Lost    []uint64 `json:"lost,omitempty"`
	Stopped []uint64 `json:"stopped,omitempty"`

	View *nodeView `json:"view,omitempty"`
}

func reject(reason string) peerResponse {
	return peerResponse{Response: control.Response{Rejected: reason}}
}

var (
	errMalformedRPC = errors.New("cluster: peer RPC: malformed message")
	errRPCRejected  = errors.New("cluster: peer RPC: rejected")
)

func encodeRPC(v any) ([]byte, error) {
	body, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("cluster: peer RPC: encode: %w", err)
	}
	return append([]byte{rpcVersion}, body...), nil
}

func decodeRPC(data []byte, v any) error {
	if len(data) == 0 || data[0] != rpcVersion {
		return fmt.Errorf("%w: %w", errMalformedRPC, codec.ErrUnknownVersion)
	}
	if err := json.Unmarshal(data[1:], v); err != nil {
		return fmt.Errorf("%w: %w", errMalformedRPC, err)
	}
	return nil
}

// roundTrip sends a request through exchange and decodes the response. If there is no response, the
// outcome is unknown.
func roundTrip(node string, req peerRequest, exchange func([]byte) ([]byte, error)) (peerResponse, error) {
	data, err := encodeRPC(req)
	if err != nil {
		return peerResponse{}, err
	}
	if data, err = exchange(data); err != nil {
		return peerResponse{}, err
	}
	var a peerResponse
	if err := decodeRPC(data, &a); err != nil {
		return peerResponse{}, err
	}
	if a.Rejected != "" {
		return a, fmt.Errorf("%w by %s: %s", errRPCRejected, node, a.Rejected)
	}
	return a, nil
}

// serveRPC wraps a handler with request decoding and response encoding.
func serveRPC(handle func(context.Context, peerRequest) peerResponse) func(context.Context, []byte) ([]byte, error) {
	return func(ctx context.Context, data []byte) ([]byte, error) {
		var req peerRequest
		if err := decodeRPC(data, &req); err != nil {
			return nil, err
		}
		return encodeRPC(handle(ctx, req))
	}
}
