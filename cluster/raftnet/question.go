package raftnet

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// Nodes ask each other for what is neither gossip nor Raft: a question and then its
// answer, each in a frame (length, 4 bytes), on a connection that carries nothing else meanwhile.

const (
	// maxCallBytes bounds a question and an answer. The largest is an answer about
	// all shards.
	maxCallBytes = 1 << 20
	// CallTimeout bounds a call. The longest is a change of replicas.
	CallTimeout = 10 * time.Second
)

// Call asks a node and returns its answer. Whether a question without an answer was
// heard is unknown.
func (m *Mux) Call(ctx context.Context, node string, question []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	conn, err := m.dialPeer(ctx, node, wire.LanePeer)
	if err != nil {
		return nil, err
	}
	defer conn.Close() //nolint:errcheck // the answer is all
	return exchange(ctx, conn, node, question)
}

// Poll is Call for a question that does no harm if it is heard twice. So it can use the connection of the last poll, which
// the node may have closed since, as older versions always do. While a cluster recovers its nodes poll each other many times a
// second: with a TLS handshake for each, those that are short of processor time miss their heartbeats and never get well.
func (m *Mux) Poll(ctx context.Context, node string, question []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	if conn := m.idle.take(node); conn != nil {
		if answer, err := m.pollOver(ctx, conn, node, question); err == nil || ctx.Err() != nil {
			return answer, err
		}
	}
	conn, err := m.dialPeer(ctx, node, wire.LanePeer)
	if err != nil {
		return nil, err
	}
	return m.pollOver(ctx, conn, node, question)
}

func (m *Mux) pollOver(ctx context.Context, conn net.Conn, node string, question []byte) ([]byte, error) {
	answer, err := exchange(ctx, conn, node, question)
	if err != nil {
		conn.Close() //nolint:errcheck // the first error says it
		return nil, err
	}
	m.idle.put(node, conn)
	return answer, nil
}

// CallOver is Call over a connection to the node that was just made, and closes it.
// ctx must have a deadline.
func (m *Mux) CallOver(ctx context.Context, conn net.Conn, node string, question []byte) ([]byte, error) {
	conn, err := m.greet(ctx, conn, node, wire.LanePeer)
	if err != nil {
		return nil, err
	}
	defer conn.Close() //nolint:errcheck // the answer is all
	return exchange(ctx, conn, node, question)
}

// exchange asks the node at the other end of a connection, which it closes if ctx ends.
func exchange(ctx context.Context, conn net.Conn, node string, question []byte) ([]byte, error) {
	stop := context.AfterFunc(ctx, func() { conn.Close() }) //nolint:errcheck // it only has to end
	defer stop()
	frame, err := callFrame(question)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Write(frame); err != nil {
		return nil, fmt.Errorf("cluster: call to %s: %w", node, err)
	}
	answer, err := wire.ReadFrame(bufio.NewReader(conn), nil, maxCallBytes)
	if err != nil {
		return nil, fmt.Errorf("cluster: call to %s: %w", node, err)
	}
	return answer, nil
}

func callFrame(data []byte) ([]byte, error) {
	if len(data) > maxCallBytes {
		return nil, fmt.Errorf("cluster: call with %d bytes, want at most %d", len(data), maxCallBytes)
	}
	frame := binary.BigEndian.AppendUint32(make([]byte, 0, len(data)+4), uint32(len(data)))
	return append(frame, data...), nil
}

// answerCalls serves the calls of a connection until the peer closes it, or asks nothing for CallTimeout.
func (m *Mux) answerCalls(conn net.Conn, r *bufio.Reader) error {
	for conn.SetDeadline(time.Now().Add(CallTimeout)) == nil {
		question, err := wire.ReadFrame(r, nil, maxCallBytes)
		if err != nil {
			break
		}
		ctx, cancel := context.WithTimeout(m.ctx, CallTimeout)
		answer, err := m.cfg.Answer(ctx, question)
		cancel()
		if err != nil {
			return err
		}
		if answer, err = callFrame(answer); err != nil {
			return err
		}
		if _, err := conn.Write(answer); err != nil {
			break
		}
	}
	return nil //nolint:nilerr // a peer that has gone has done nothing wrong
}
