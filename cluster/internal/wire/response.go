package wire

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/internal/field"
)

// MaxResponses limits the responses in a frame.
const MaxResponses = MaxHeartbeats

// RejectReason explains why a request was rejected. Its values are part of the protocol.
type RejectReason byte

// Reasons for rejecting a request. String describes them.
const (
	NotRejected RejectReason = iota
	RejectNoReplica
	RejectBusy
	RejectJustStarted
	RejectNoConfiguration
	RejectStalled
	RejectTicket
	rejectFailed
	RejectNeedHistory
	RejectDiverged // only in response to a term history
	rejectEnd      // first invalid value
)

// String implements fmt.Stringer.
func (r RejectReason) String() string {
	switch r {
	case RejectNoReplica:
		return "no such replica"
	case RejectBusy:
		return "the replica is busy"
	case RejectJustStarted:
		return "the replica started too recently to vote"
	case RejectNoConfiguration:
		return "the replica cannot vote without a configuration"
	case RejectStalled:
		return "the replica is stalled"
	case RejectTicket:
		return "no valid transfer ticket"
	case RejectNeedHistory:
		return "the request has no term history"
	case RejectDiverged:
		return "the replica has a conflicting term history"
	case rejectFailed:
		return "the replica returned an error; see its node's log"
	default:
		return fmt.Sprintf("reason %d", byte(r))
	}
}

// Response is the response to any kind of Message.
type Response struct {
	Rejected       RejectReason
	OK             bool // success, or vote granted
	NoRetryBackoff bool // appends only
	Term           uint64
	Number         uint64 // for an append, the follower's last log index; for a ticket request, the ticket
}

// NumberedResponse is a response with the ID of its request.
type NumberedResponse struct {
	ID       uint64
	Response Response
}

// OverloadNotice returns the unsolicited response with which a node announces that its responses
// may be late by the given time. Its ID is 0, which no request has.
func OverloadNotice(grace time.Duration) NumberedResponse {
	return NumberedResponse{Response: Response{Number: uint64(grace.Milliseconds())}}
}

// Overload returns the time that an OverloadNotice announces, or false for any other response.
func (r NumberedResponse) Overload() (grace time.Duration, ok bool) {
	return time.Duration(min(r.Response.Number, math.MaxInt32)) * time.Millisecond, r.ID == 0
}

const (
	flagOK             = 1
	flagNoRetryBackoff = 2
)

func appendResponse(dst []byte, a NumberedResponse) []byte {
	dst = binary.AppendUvarint(dst, a.ID)
	var flags byte
	if a.Response.OK {
		flags |= flagOK
	}
	if a.Response.NoRetryBackoff {
		flags |= flagNoRetryBackoff
	}
	dst = append(dst, byte(a.Response.Rejected), flags)
	dst = binary.AppendUvarint(dst, a.Response.Term)
	return binary.AppendUvarint(dst, a.Response.Number)
}

// AppendResponses appends a response frame to dst. An empty frame is a keepalive.
func AppendResponses(dst []byte, responses []NumberedResponse) []byte {
	start := len(dst)
	dst = binary.AppendUvarint(BeginFrame(dst, frameResponses), uint64(len(responses)))
	for _, a := range responses {
		dst = appendResponse(dst, a)
	}
	return EndFrame(dst, start)
}

// DecodeResponses appends the responses in a frame to dst.
func DecodeResponses(dst []NumberedResponse, data []byte) ([]NumberedResponse, error) {
	r := field.NewReader(data)
	if kind := FrameKind(r.Byte()); kind != frameResponses {
		r.Fail()
	}
	count := r.Uvarint()
	if count > MaxResponses {
		r.Fail()
	}
	for i := uint64(0); i < count && !r.Failed(); i++ {
		a := NumberedResponse{ID: r.Uvarint()}
		rejected, flags := RejectReason(r.Byte()), r.Byte()
		a.Response = Response{
			Rejected: rejected, OK: flags&flagOK != 0, NoRetryBackoff: flags&flagNoRetryBackoff != 0,
			Term: r.Uvarint(), Number: r.Uvarint(),
		}
		if rejected >= rejectEnd || flags > flagOK|flagNoRetryBackoff || rejected != NotRejected && flags != 0 {
			r.Fail()
		}
		dst = append(dst, a)
	}
	if !r.Done() {
		return dst[:0], fmt.Errorf("%w: invalid response frame of %d bytes", ErrProtocol, len(data))
	}
	return dst, nil
}

// ResponseOf converts a response from Raft.
func ResponseOf(response raft.RPCResponse) Response {
	if response.Error != nil {
		return Response{Rejected: rejectFailed}
	}
	switch r := response.Response.(type) {
	case *raft.AppendEntriesResponse:
		return Response{OK: r.Success, NoRetryBackoff: r.NoRetryBackoff, Term: r.Term, Number: r.LastLog}
	case *raft.RequestVoteResponse:
		return Response{OK: r.Granted, Term: r.Term}
	case *raft.RequestPreVoteResponse:
		return Response{OK: r.Granted, Term: r.Term}
	case *raft.InstallSnapshotResponse:
		return Response{OK: r.Success, Term: r.Term}
	case *raft.TimeoutNowResponse:
		return Response{OK: true}
	default:
		return Response{Rejected: rejectFailed}
	}
}

// Append converts the response to a raft.AppendEntriesResponse.
func (a Response) Append() raft.AppendEntriesResponse {
	return raft.AppendEntriesResponse{Term: a.Term, LastLog: a.Number, Success: a.OK, NoRetryBackoff: a.NoRetryBackoff}
}
