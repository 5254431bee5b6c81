package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

const chatPath = "/objects/ChatRoom/%d"

// chat returns a load of rooms with the given number of members. path has %d for the number of the room.
func chat(name string, servers processCluster, rooms int, interval time.Duration, path string, members int) load {
	var opened atomic.Int64 // each round has new rooms, because ChatRoom sends its history to a new member
	connect := func(ctx context.Context, i int) (client, error) {
		return dialChat(ctx, servers, i, fmt.Sprintf(path, opened.Add(1)), members)
	}
	return load{name: fmt.Sprintf("%s, %d members", name, members), clients: rooms, interval: interval, connect: connect}
}

func setUpChat(ctx context.Context, s *session) error {
	three, err := s.startCluster(ctx)
	if err == nil {
		s.add(three, chat("messages on three nodes", three, s.scaled(250), 500*time.Millisecond, chatPath, 4))
	}
	return err
}

func setUpFanOut(ctx context.Context, s *session) error {
	one, err := s.startNode(ctx, nil)
	if err == nil {
		s.add(one, chat("messages on one node", one, 1, 200*time.Millisecond, chatPath, s.scaled(2000)))
	}
	return err
}
