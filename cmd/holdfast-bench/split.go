package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// Several writers per shard, which write so often that the slowest write shows the longest pause.
const (
	splitWriters  = 64
	splitInterval = 50 * time.Millisecond
)

// setUpSplit doubles 16 shards once with data and once without, and then compares the doubled cluster with one that
// was created with 32 shards.
func setUpSplit(ctx context.Context, s *session) error {
	s.warnings = new(lineCounter)
	full, err := s.startCluster(ctx, "--shards", "16")
	if err != nil {
		return err
	}
	if err := s.fill(ctx, full); err != nil {
		return fmt.Errorf("fill: %w", err)
	}
	retry.Sleep(ctx, 5*s.slice) // compactions that the fill has left behind
	err = s.measurePauses(ctx, full, "with data", pause{"no change", func() error { retry.Sleep(ctx, 5*s.slice); return nil }},
		pause{"16 splits", func() error { return full.double(ctx) }},
		pause{"handover of a node's shards", func() error { return full.post(ctx, "/drain") }})
	s.warnings = nil
	if err := errors.Join(err, full.kill()); err != nil {
		return err
	}
	doubled, err := s.startCluster(ctx, "--shards", "16")
	if err != nil {
		return err
	}
	if err := s.measurePauses(ctx, doubled, "without data", pause{"16 splits", func() error { return doubled.double(ctx) }}); err != nil {
		return err
	}
	created, err := s.startCluster(ctx, "--shards", "32")
	s.add(doubled, requests("doubled to 32 shards", doubled, s.scaled(httpClients), httpInterval, incrementPath, manyObjects))
	s.add(created, requests("created with 32 shards", created, s.scaled(httpClients), httpInterval, incrementPath, manyObjects))
	return err
}

// pause is an operation that may hold up writes.
type pause struct {
	name string
	run  func() error
}

// measurePauses reports the latency of writes during each operation.
func (s *session) measurePauses(ctx context.Context, nodes processCluster, name string, pauses ...pause) (err error) {
	g, err := requests("increments", nodes, splitWriters, splitInterval, incrementPath, splitWriters).start(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.stop()) }()
	retry.Sleep(ctx, s.slice) // the objects start
	for _, p := range pauses {
		g.take()
		began := time.Now()
		if err := p.run(); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		took := time.Since(began)
		retry.Sleep(ctx, overviewInterval) // the last writes that had to wait
		sample := g.take()
		s.figures = append(s.figures, figure{name + ", " + p.name, fmt.Sprintf("%v; %d writes, %d failed, p50 %v, p99 %v, max %v", rounded(took),
			len(sample.latencies), sample.failed, rounded(median(sample.latencies)), rounded(quantile(sample.latencies, 0.99)),
			rounded(quantile(sample.latencies, 1)))})
	}
	return nil
}

func (n processCluster) post(ctx context.Context, path string) error {
	_, err := loadclient.Fetch(ctx, http.MethodPost, "http://"+n[0].adminAddr+"/api/v1"+path, "", settleTimeout)
	return err
}

// double splits all shards and waits for that.
func (n processCluster) double(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	err := n.post(ctx, "/shards/double")
	for done := false; !done && err == nil; {
		if !retry.Sleep(ctx, overviewInterval) {
			return context.Cause(ctx)
		}
		done, err = n.balanced(ctx)
	}
	return err
}
