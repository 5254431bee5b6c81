package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/history"
)

// A power loss at any sync leaves an intact database with each acknowledged row once and a matching
// key.
func TestSQLPowerLoss(t *testing.T) {
	t.Parallel()
	if err := powerLossInSQL(t, false); err != nil {
		t.Error(err)
	}
	if powerLossInSQL(t, true) == nil {
		t.Error("ignored syncs not detected")
	}
}

func powerLossInSQL(t *testing.T, skipSync bool) error {
	t.Helper()
	m, disk := newMemNode(t), newCrashDisk()
	var state *store.Store
	m.cfg.Shards, m.cfg.Classes = 1, map[string]actor.Class{"Table": newTable()}
	m.cfg.Platform.FS = disk
	m.cfg.Platform.Hooks.Opened = func(_ *cluster.Node, _ *actor.Host, s *store.Store) { state = s }
	insert := func(ctx context.Context, call string) error {
		_, err := tryHTTP(ctx, newClient(t, m.dial()), http.MethodPost, m.object("Table", "x")+"/?"+call, "")
		return err
	}
	m.start()
	disk.captureCrashes(1, &history.History{}, skipSync)
	var calls []string
	var acknowledged [][]string // before each crash
	for len(acknowledged) < maxCrashes {
		call := fmt.Sprint(len(calls))
		if err := insert(t.Context(), call); err != nil || len(calls) > maxCrashes {
			t.Fatalf("insert %s = %v after %d syncs, want one for each", call, err, len(acknowledged))
		}
		disk.mu.Lock()
		for len(acknowledged) < len(disk.crashes) {
			acknowledged = append(acknowledged, calls)
		}
		disk.mu.Unlock()
		calls = append(calls, call)
	}
	m.stop()
	for i, c := range disk.crashes {
		m.cfg.Platform.FS = c.disk
		m.start()
		_, err := tryHTTP(t.Context(), newClient(t, m.dial()), http.MethodGet, m.object("Table", "x")+"/", "")
		if err == nil {
			_, err = checkTable(state, m.node.Object("Table", "x").ID(), acknowledged[i])
		}
		if err := errors.Join(err, insert(t.Context(), "after"), m.tryStop()); err != nil {
			return fmt.Errorf("power loss at sync %d: %w", i+1, err)
		}
	}
	return nil
}
