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

// A power loss at any sync leaves a sound database, with every acknowledged row once and the key of the last.
func TestSQLPowerLoss(t *testing.T) {
	t.Parallel()
	if err := powerLossInSQL(t, false); err != nil {
		t.Error(err)
	}
	if powerLossInSQL(t, true) == nil {
		t.Error("nobody noticed a disk that forgets what it synced")
	}
}

func powerLossInSQL(t *testing.T, lies bool) error {
	t.Helper()
	m, disk := newMemMachine(t), newCrashDisk()
	var state *store.Store
	m.cfg.Shards, m.cfg.Classes = 1, map[string]actor.Class{"Table": newTable()}
	m.cfg.Platform.FS = disk
	m.cfg.Platform.Hooks.Opened = func(_ *cluster.Node, _ *actor.Host, s *store.Store) { state = s }
	insert := func(ctx context.Context, call string) error {
		_, err := tryCall(ctx, newClient(t, m.dial()), http.MethodPost, m.object("Table", "x")+"/?"+call, "")
		return err
	}
	m.start()
	disk.noteCrashes(1, &history.History{}, lies)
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
		_, err := tryCall(t.Context(), newClient(t, m.dial()), http.MethodGet, m.object("Table", "x")+"/", "")
		if err == nil {
			_, err = checkTable(state, m.node.Object("Table", "x").ID(), acknowledged[i])
		}
		if err := errors.Join(err, insert(t.Context(), "after"), m.tryStop()); err != nil {
			return fmt.Errorf("power loss at sync %d: %w", i+1, err)
		}
	}
	return nil
}
