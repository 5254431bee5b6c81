package wire

import (
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
)

// MaxAnswers bounds the answers in a frame.
const MaxAnswers = MaxHeartbeats

// RejectReason explains why a request was rejected. Its values are part of the protocol.
type Refusal byte

// Reasons for rejecting a request. String describes them.
const (
	RefusedNot Refusal = iota
	RefusedReplica
	RefusedBusy
	RefusedYoung
	RefusedEmpty
	RefusedSilent
	RefusedTicket
	refusedFailed
	refusedEnd // first invalid value
)

// String implements fmt.Stringer.
func (r Refusal) String() string {
	switch r {
	case RefusedReplica:
		return "no such replica"
	case RefusedBusy:
		return "the replica is busy"
	case RefusedYoung:
		return "the replica started too recently to vote"
	case RefusedEmpty:
		return "the replica cannot vote without a configuration"
	case RefusedSilent:
		return "the replica is stalled"
	case RefusedTicket:
		return "no valid transfer ticket"
	case refusedFailed:
		return "the replica returned an error; see its node's log"
	default:
		return fmt.Sprintf("reason %d", byte(r))
	}
}

// Response is the response to any kind of Message.
type Answer struct {
	Refused        Refusal
	OK             bool // success, or vote granted
	NoRetryBackoff bool // appends only
	Term           uint64
	Number         uint64 // last log index of an append, or the ticket
}

// NumberedResponse is a response with the ID of its request.
type NumberedAnswer struct {
	ID     uint64
	Answer Answer
}

const (
	answerOK             = 1
	answerNoRetryBackoff = 2
)

func appendAnswer(dst []byte, a NumberedAnswer) []byte {
	dst = binary.AppendUvarint(dst, a.ID)
	var flags byte
	if a.Answer.OK {
		flags |= answerOK
	}
	if a.Answer.NoRetryBackoff {
		flags |= answerNoRetryBackoff
	}
	dst = append(dst, byte(a.Answer.Refused), flags)
	dst = binary.AppendUvarint(dst, a.Answer.Term)
	return binary.AppendUvarint(dst, a.Answer.Number)
}

// AppendResponses appends a response frame to dst. An empty frame is a keepalive.
func AppendAnswers(dst []byte, answers []NumberedAnswer) []byte {
	start := len(dst)
	dst = binary.AppendUvarint(BeginFrame(dst, frameAnswers), uint64(len(answers)))
	for _, a := range answers {
		dst = appendAnswer(dst, a)
	}
	return EndFrame(dst, start)
}

// DecodeResponses appends the responses in a frame to dst.
func DecodeAnswers(dst []NumberedAnswer, data []byte) ([]NumberedAnswer, error) {
	r := codec.NewReader(data)
	if kind := FrameKind(r.Byte()); kind != frameAnswers {
		r.Fail()
	}
	count := r.Uvarint()
	if count > MaxAnswers {
		r.Fail()
	}
	for i := uint64(0); i < count && !r.Failed(); i++ {
		a := NumberedAnswer{ID: r.Uvarint()}
		refused, flags := Refusal(r.Byte()), r.Byte()
		a.Answer = Answer{
			Refused: refused, OK: flags&answerOK != 0, NoRetryBackoff: flags&answerNoRetryBackoff != 0,
			Term: r.Uvarint(), Number: r.Uvarint(),
		}
		if refused >= refusedEnd || flags > answerOK|answerNoRetryBackoff || refused != RefusedNot && flags != 0 {
			r.Fail()
		}
		dst = append(dst, a)
	}
	if !r.Done() {
		return dst[:0], fmt.Errorf("%w: invalid response frame of %d bytes", ErrFrame, len(data))
	}
	return dst, nil
}

// ResponseOf converts a response from Raft.
func AnswerOf(response raft.RPCResponse) Answer {
	if response.Error != nil {
		return Answer{Refused: refusedFailed}
	}
	switch r := response.Response.(type) {
	case *raft.AppendEntriesResponse:
		return Answer{OK: r.Success, NoRetryBackoff: r.NoRetryBackoff, Term: r.Term, Number: r.LastLog}
	case *raft.RequestVoteResponse:
		return Answer{OK: r.Granted, Term: r.Term}
	case *raft.RequestPreVoteResponse:
		return Answer{OK: r.Granted, Term: r.Term}
	case *raft.InstallSnapshotResponse:
		return Answer{OK: r.Success, Term: r.Term}
	case *raft.TimeoutNowResponse:
		return Answer{OK: true}
	default:
		return Answer{Refused: refusedFailed}
	}
}

// Append converts the response to an append for Raft.
func (a Answer) Append() raft.AppendEntriesResponse {
	return raft.AppendEntriesResponse{Term: a.Term, LastLog: a.Number, Success: a.OK, NoRetryBackoff: a.NoRetryBackoff}
}
