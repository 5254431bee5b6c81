package wire

import (
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
)

// MaxAnswers bounds the answers in a frame.
const MaxAnswers = MaxHeartbeats

// Refusal says why a request got no answer of its replica. It is on the wire.
type Refusal byte

// Reasons.
const (
	RefusedNot     Refusal = iota // it did get one
	RefusedReplica                // the replica is not here, not yet or not any more
	RefusedBusy                   // too much waits for the replica
	RefusedYoung                  // no vote so soon after the start
	RefusedEmpty                  // no vote without a Configuration
	RefusedSilent                 // no vote while the disk is stalled
	RefusedTicket                 // no ticket, or not with this one
	refusedFailed                 // the replica itself reports an error, which its node has logged
	refusedEnd                    // the first that does not exist
)

// String says it in words.
func (r Refusal) String() string {
	switch r {
	case RefusedReplica:
		return "the replica is not there"
	case RefusedBusy:
		return "too much waits for the replica"
	case RefusedYoung:
		return "no vote so soon after the start"
	case RefusedEmpty:
		return "no vote without a configuration"
	case RefusedSilent:
		return "no vote while the disk is stalled"
	case RefusedTicket:
		return "no valid ticket"
	case refusedFailed:
		return "the replica failed"
	default:
		return fmt.Sprintf("reason %d", byte(r))
	}
}

// Answer is what comes back for any message.
type Answer struct {
	Refused        Refusal
	OK             bool // success, or vote granted
	NoRetryBackoff bool // of an append
	Term           uint64
	Number         uint64 // last log index of an append, or the ticket
}

// NumberedAnswer is an answer and the request that it answers.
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

// AppendAnswers adds a frame. An empty one says that the peer is alive.
func AppendAnswers(dst []byte, answers []NumberedAnswer) []byte {
	start := len(dst)
	dst = binary.AppendUvarint(BeginFrame(dst, frameAnswers), uint64(len(answers)))
	for _, a := range answers {
		dst = appendAnswer(dst, a)
	}
	return EndFrame(dst, start)
}

// DecodeAnswers adds the answers of a frame to dst.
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
		return dst[:0], fmt.Errorf("%w: answers in %d bytes", ErrFrame, len(data))
	}
	return dst, nil
}

// AnswerOf is what the library responded.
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

// Append returns the answer to an append as the library wants it.
func (a Answer) Append() raft.AppendEntriesResponse {
	return raft.AppendEntriesResponse{Term: a.Term, LastLog: a.Number, Success: a.OK, NoRetryBackoff: a.NoRetryBackoff}
}
