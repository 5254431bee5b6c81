package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
)

// clusterAttack is a denial-of-service attack that runs until ctx ends.
type clusterAttack struct {
	name string
	run  func(ctx context.Context, a *attacker)
}

// allAttacks returns attacks that once succeeded, and variations of them.
func allAttacks() []clusterAttack {
	return []clusterAttack{
		{"unfinished messages", unfinishedMessages},
		{"unread frames", unreadFrames},
		{"missing bodies", incompleteBodies(1100, 1<<20, 0)},
		{"incomplete bodies", incompleteBodies(4000, 10, 9)},
		{"partial headers", partialHeaders("http", 3000, 48<<10)},
		{"unread responses", unreadResponses},
		{"large messages", largeMessages},
		{"a burst of messages", messageBurst},
		{"idempotency keys", exhaustIdempotencyKeys},
		{"silent connections", partialHeaders("http", 5000, 1)},
		{"gossip without the key", gossipStreams},
		{"silent peers", partialHeaders("internal", 300, 0)},
		{"partial headers on the admin listener", partialHeaders("admin", 2000, 100)},
	}
}

// unfinishedMessages sends most of a large message on each of many sockets.
func unfinishedMessages(ctx context.Context, a *attacker) {
	const sockets, part = 120, 7 << 20
	message := textFrame(strings.Repeat("x", part+1))
	a.each(ctx, "http", sockets, func(conn net.Conn) error {
		if _, err := upgrade(conn, "/objects/ChatRoom/unfinished"); err != nil {
			return err
		}
		if _, err := conn.Write(message[:part]); err != nil {
			return err
		}
		return awaitClose(conn)
	})
}

// unreadFrames joins a room with a long history, and reads nothing.
func unreadFrames(ctx context.Context, a *attacker) {
	const sockets, messages, size = 400, 10, 400 << 10
	chat := `{"username":"x","text":"` + strings.Repeat("x", size) + `"}`
	for range messages {
		a.once(ctx, "http", func(conn net.Conn) error {
			if err := sendHeaders(conn, http.MethodPost, "/objects/ChatRoom/history/messages", "Connection: close",
				fmt.Sprint("Content-Length: ", len(chat))); err != nil {
				return err
			}
			if _, err := conn.Write([]byte(chat)); err != nil {
				return err
			}
			return awaitClose(conn)
		})
	}
	a.each(ctx, "http", sockets, func(conn net.Conn) error {
		if tcp, ok := conn.(*net.TCPConn); ok {
			tcp.SetReadBuffer(4 << 10)
		}
		if _, err := upgrade(conn, "/objects/ChatRoom/history"); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	})
}

// incompleteBodies sends fewer bytes than its Content-Length on many connections.
func incompleteBodies(connections, claimed, sent int) func(ctx context.Context, a *attacker) {
	return func(ctx context.Context, a *attacker) {
		a.each(ctx, "http", connections, func(conn net.Conn) error {
			if err := sendHeaders(conn, http.MethodPost, "/objects/Counter/claimed/increment", fmt.Sprint("Content-Length: ", claimed)); err != nil {
				return err
			}
			if _, err := conn.Write(make([]byte, sent)); err != nil {
				return err
			}
			return awaitClose(conn)
		})
	}
}

// partialHeaders sends the beginning of a request on each of many connections to a port.
func partialHeaders(port string, connections, size int) func(ctx context.Context, a *attacker) {
	return func(ctx context.Context, a *attacker) {
		head := ("GET / HTTP/1.1\r\nX: " + strings.Repeat("x", size))[:size]
		a.each(ctx, port, connections, func(conn net.Conn) error {
			if _, err := conn.Write([]byte(head)); err != nil {
				return err
			}
			return awaitClose(conn)
		})
	}
}

// unreadResponses requests large responses and does not read them.
func unreadResponses(ctx context.Context, a *attacker) {
	const connections, messages, size = 60, 20, 1 << 20
	chat := `{"username":"x","text":"` + strings.Repeat("x", size) + `"}`
	for range messages {
		a.once(ctx, "http", func(conn net.Conn) error {
			if err := sendHeaders(conn, http.MethodPost, "/objects/ChatRoom/answers/messages", "Connection: close",
				fmt.Sprint("Content-Length: ", len(chat))); err != nil {
				return err
			}
			if _, err := conn.Write([]byte(chat)); err != nil {
				return err
			}
			return awaitClose(conn)
		})
	}
	a.each(ctx, "http", connections, func(conn net.Conn) error {
		if err := sendHeaders(conn, http.MethodGet, "/objects/ChatRoom/answers/messages"); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	})
}

// largeMessages saturates the links between nodes.
func largeMessages(ctx context.Context, a *attacker) {
	const sockets, size = 40, 7 << 20
	message := textFrame(strings.Repeat("x", size))
	var room atomic.Int64
	a.each(ctx, "http", sockets, func(conn net.Conn) error {
		if _, err := upgrade(conn, fmt.Sprint("/objects/ChatRoom/large-", room.Add(1))); err != nil {
			return err
		}
		for {
			if _, err := conn.Write(message); err != nil {
				return err
			}
		}
	})
}

// messageBurst sends on many sockets at once.
func messageBurst(ctx context.Context, a *attacker) {
	const sockets, rooms, size = 900, 30, 250 << 10
	message := textFrame(`{"type":"chat","username":"x","text":"` + strings.Repeat("x", size) + `"}`)
	var room atomic.Int64
	a.each(ctx, "http", sockets, func(conn net.Conn) error {
		if _, err := upgrade(conn, fmt.Sprint("/objects/ChatRoom/burst-", room.Add(1)%rooms)); err != nil {
			return err
		}
		if _, err := conn.Write(message); err != nil {
			return err
		}
		return awaitClose(conn)
	})
}

// exhaustIdempotencyKeys sends requests to one object with ever new keys.
func exhaustIdempotencyKeys(ctx context.Context, a *attacker) {
	const connections = 32
	var key atomic.Int64
	a.each(ctx, "http", connections, func(conn net.Conn) error {
		answers := make([]byte, 4<<10)
		for {
			if err := sendHeaders(conn, http.MethodPost, "/objects/Counter/keys/increment",
				fmt.Sprint("Idempotency-Key: attack-", key.Add(1)), "Content-Length: 0"); err != nil {
				return err
			}
			if _, err := conn.Read(answers); err != nil {
				return err
			}
		}
	})
}

// gossipStreams imitates large encrypted memberlist messages.
func gossipStreams(ctx context.Context, a *attacker) {
	const streams, encrypted, size = 60, 10, 19 << 20
	head := []byte{encrypted, size >> 24, size >> 16 & 0xff, size >> 8 & 0xff, size & 0xff}
	a.each(ctx, "gossip", streams, func(conn net.Conn) error {
		if _, err := conn.Write(head); err != nil {
			return err
		}
		if _, err := conn.Write(make([]byte, size)); err != nil {
			return err
		}
		return awaitClose(conn)
	})
}
