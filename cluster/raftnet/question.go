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

// Node-to-node requests and their responses are single frames with a 4-byte length prefix. A
// connection carries one request at a time.

const (
	// maxRequestBytes limits a request or response. The largest is a report on all shards.
	maxCallBytes = 1 << 20
	// RequestTimeout limits a request. The slowest is a membership change.
	CallTimeout = 10 * time.Second
)

// Request sends a request over a new connection and returns the response. After an error the
// outcome is unknown.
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

// Poll is like Request, but for idempotent requests: it reuses a pooled connection and retries if
// the peer has closed it. Nodes poll many times per second during recovery, and a TLS handshake for
// each poll can make a CPU-starved node miss its heartbeats.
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

// RequestOver is like Request, but uses and closes a newly dialed connection. ctx must have a
// deadline.
func (m *Mux) CallOver(ctx context.Context, conn net.Conn, node string, question []byte) ([]byte, error) {
	conn, err := m.greet(ctx, conn, node, wire.LanePeer)
	if err != nil {
		return nil, err
	}
	defer conn.Close() //nolint:errcheck // the answer is all
	return exchange(ctx, conn, node, question)
}

// exchange sends a request and reads the response. It closes conn if ctx is done first.
func exchange(ctx context.Context, conn net.Conn, node string, question []byte) ([]byte, error) {
	stop := context.AfterFunc(ctx, func() { conn.Close() }) //nolint:errcheck // it only has to end
	defer stop()
	frame, err := callFrame(question)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Write(frame); err != nil {
		return nil, fmt.Errorf("cluster: request to %s: %w", node, err)
	}
	answer, err := wire.ReadFrame(bufio.NewReader(conn), nil, maxCallBytes)
	if err != nil {
		return nil, fmt.Errorf("cluster: request to %s: %w", node, err)
	}
	return answer, nil
}

func callFrame(data []byte) ([]byte, error) {
	if len(data) > maxCallBytes {
		return nil, fmt.Errorf("cluster: peer message of %d bytes exceeds the limit of %d", len(data), maxCallBytes)
	}
	frame := binary.BigEndian.AppendUint32(make([]byte, 0, len(data)+4), uint32(len(data)))
	return append(frame, data...), nil
}

// serveRequests serves a connection until the peer closes it or it is idle for RequestTimeout.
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
