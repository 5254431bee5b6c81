package main

import (
	"context"
	"time"
)

// The usual HTTP load is 1,000 requests per second.
const (
	httpClients  = 64
	httpInterval = 64 * time.Millisecond
	manyObjects  = 1000

	incrementPath = "/objects/Counter/%d/increment"
)

func setUpWrites(ctx context.Context, s *session) error {
	one, err := s.startNode(ctx, nil)
	if err != nil {
		return err
	}
	three, err := s.startCluster(ctx)
	if err != nil {
		return err
	}
	s.add(one, requests("one node", one, s.scaled(httpClients), httpInterval, incrementPath, manyObjects))
	s.add(three, requests("three nodes", three, s.scaled(httpClients), httpInterval, incrementPath, manyObjects))
	s.add(three, requests("three nodes, one client", three, 1, 0, incrementPath, manyObjects))
	return nil
}
