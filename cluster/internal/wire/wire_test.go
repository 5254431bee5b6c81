package wire

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
)

func someMessages() []Message {
	return []Message{
		{Kind: MessagePreVote, Term: 3, Index: 2, LogTerm: 1, History: []byte("history")},
		{Kind: MessageAppend, Term: 1 << 60, Index: 7, LogTerm: 3, Commit: 6, Entries: []*raft.Log{
			{Index: 8, Term: 4, Type: raft.LogCommand, Data: []byte("data"), AppendedAt: time.Unix(5, 6)},
			{Index: 9, Term: 4, Type: raft.LogConfiguration, Extensions: []byte("ext")},
		}},
		{Kind: MessageAppend, Term: 2},
		{Kind: MessageVote, Term: 3, Index: 4, LogTerm: 2, Transfer: true},
		{Kind: MessagePreVote, Term: 3, Index: 4, LogTerm: 2},
		{Kind: MessageTicket, Term: 9},
		{Kind: MessageTimeoutNow, Term: 9, Ticket: 1 << 63},
		{Kind: MessageSnapshot, Term: 9, Index: 100, LogTerm: 8, Snapshot: SnapshotHeader{
			Version: 1, Configuration: []byte("configuration"), ConfigurationIndex: 50,
		}},
	}
}

// FuzzMessage checks that decoded messages round-trip and that Size is an upper bound.
func FuzzMessage(f *testing.F) {
	for _, m := range someMessages() {
		f.Add(AppendMessage(nil, &m))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := DecodeMessage(data)
		if err != nil {
			if !errors.Is(err, ErrProtocol) {
				t.Errorf("decodeMessage = %v, want ErrProtocol", err)
			}
			return
		}
		again := AppendMessage(nil, m)
		if len(again) > m.Size() {
			t.Errorf("message of %d bytes has size %d", len(again), m.Size())
		}
		second, err := DecodeMessage(again)
		if err != nil || !reflect.DeepEqual(m, second) {
			t.Errorf("decodeMessage(appendMessage(%+v)) = %+v, %v", m, second, err)
		}
		if request := m.Request([]byte("a/0000000000000001/1")); request == nil && m.Kind != MessageTicket {
			t.Errorf("message of kind %d is no request", m.Kind)
		}
	})
}

// FuzzFrame covers all frame headers.
func FuzzFrame(f *testing.F) {
	address := ReplicaRoute{Group: 256, Directory: replica.DirectoryID{1, 2, 3}, To: 1 << 50, From: 3}
	head := binary.AppendUvarint(AppendAddress(BeginFrame(nil, FrameMessage), address), 77)
	f.Add(append(head, "message"...)[4:])
	first := binary.AppendUvarint(binary.AppendUvarint(AppendAddress(BeginFrame(nil, FrameFirst), address), 77), MaxMessageBytes)
	f.Add(append(first, "message"...)[4:])
	beats := binary.AppendUvarint(BeginFrame(nil, FrameHeartbeats), 2)
	beats = AppendHeartbeat(beats, Heartbeat{Address: address, ID: 5, Term: 6})
	f.Add(AppendHeartbeat(beats, Heartbeat{Address: address, ID: 6, Term: 7})[4:])
	f.Add(AppendResponses(nil, []NumberedResponse{
		{ID: 1, Response: Response{OK: true, NoRetryBackoff: true, Term: 5, Number: 6}}, {ID: 2, Response: Response{Rejected: RejectBusy}},
	})[4:])
	f.Add(AppendResponses(nil, nil)[4:])
	f.Add(AppendHello(nil, Hello{Kind: ConnAppends, Node: "a", Directory: replica.DirectoryID{1}, Target: "b"})[4:])
	f.Fuzz(func(t *testing.T, data []byte) {
		if frame, err := DecodeFrame(data); err == nil &&
			(frame.Address.Group >= GroupCount || frame.Total > MaxMessageBytes || len(frame.Body) > len(data)) {
			t.Errorf("decodeFrame = %+v", frame)
		}
		if beats, err := DecodeHeartbeats(nil, data); err == nil {
			again := binary.AppendUvarint(BeginFrame(nil, FrameHeartbeats), uint64(len(beats)))
			for _, h := range beats {
				again = AppendHeartbeat(again, h)
			}
			second, err := DecodeHeartbeats(nil, again[4:])
			if err != nil || !reflect.DeepEqual(beats, second) {
				t.Errorf("heartbeats %+v became %+v, %v", beats, second, err)
			}
		}
		if responses, err := DecodeResponses(nil, data); err == nil {
			second, err := DecodeResponses(nil, AppendResponses(nil, responses)[4:])
			if err != nil || !reflect.DeepEqual(responses, second) {
				t.Errorf("responses %+v became %+v, %v", responses, second, err)
			}
		}
		if h, err := DecodeHello(data); err == nil {
			if again := AppendHello(nil, h); !bytes.Equal(again[4:], data) {
				t.Errorf("hello %+v from %x encodes to %x", h, data, again[4:])
			}
		}
	})
}

// Each input is valid except for one field.
func TestDecodeRejectsInvalidInput(t *testing.T) {
	name := strings.Repeat("n", replica.MaxNameBytes+1)
	good := Hello{Kind: ConnControl, Node: "a", Directory: replica.DirectoryID{1}, Target: "b"}
	change := func(f func(*Hello)) []byte {
		h := good
		f(&h)
		return AppendHello(nil, h)[4:]
	}
	if h, err := DecodeHello(AppendHello(nil, good)[4:]); err != nil || h != good {
		t.Errorf("decodeHello = %+v, %v, want %+v", h, err, good)
	}
	version := AppendHello(nil, good)[4:]
	version[0]++
	if _, err := DecodeHello(version); !errors.Is(err, codec.ErrUnknownVersion) {
		t.Errorf("decodeHello of another version = %v, want ErrUnknownVersion", err)
	}
	for _, data := range [][]byte{
		nil,
		change(func(h *Hello) { h.Kind = ConnRequests + 1 }),
		change(func(h *Hello) { h.Kind = 0 }),
		change(func(h *Hello) { h.Node = "" }),
		change(func(h *Hello) { h.Target = name }),
		change(func(h *Hello) { h.Node = "a/b" }),
		append(AppendHello(nil, good)[4:], 0),
	} {
		if h, err := DecodeHello(data); err == nil {
			t.Errorf("decodeHello(%x) = %+v, want an error", data, h)
		}
	}
	many := make([]NumberedResponse, MaxResponses+1)
	if _, err := DecodeResponses(nil, AppendResponses(nil, many)[4:]); !errors.Is(err, ErrProtocol) {
		t.Errorf("DecodeResponses of too many = %v, want ErrProtocol", err)
	}
	if _, err := DecodeResponses(nil,
		AppendResponses(nil, []NumberedResponse{{Response: Response{Rejected: RejectBusy, OK: true}}})[4:]); !errors.Is(err, ErrProtocol) {
		t.Errorf("DecodeResponses of a rejection with success = %v, want ErrProtocol", err)
	}
	long := binary.BigEndian.AppendUint32(nil, MaxFrameBytes+1)
	if _, err := ReadFrame(bufio.NewReader(bytes.NewReader(long)), nil, MaxFrameBytes); !errors.Is(err, ErrProtocol) {
		t.Errorf("readFrame of a frame that is too long = %v, want ErrProtocol", err)
	}
}
