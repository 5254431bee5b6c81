package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// nextRelease simulates a new program version: it migrates Probe, renames Room and adds a class.
func (s *simulation) nextRelease(node string, classes map[string]actor.Class) {
	const key = "edition"
	probe := newProbeWith(s.watch, node, key)
	probe.Version, probe.Migrate = 1, func(ctx context.Context, state actor.State, _ int) error {
		version, _, err := actor.Get[int64](ctx, state.Storage(), "version")
		if err != nil {
			return err
		}
		_, err = state.Storage().Delete(ctx, "version")
		return errors.Join(err, actor.Put(ctx, state.Storage(), key, version))
	}
	classes["Probe"] = probe
	classes["RenamedRoom"] = actor.Class{New: newRoom, IDName: "Room"}
	delete(classes, "Room")
	classes["Extra"] = classes["Counter"]
}

// path returns an object's path under its current class name.
func (s *simulation) path(object string) string {
	if name := s.roomClass.Load(); name != nil {
		if rest, isRoom := strings.CutPrefix(object, "Room/"); isRoom {
			return *name + "/" + rest
		}
	}
	return object
}

// A rolling class upgrade under load neither loses nor duplicates writes. No node reports a class as
// unknown while another node has that class.
func TestClusterClassUpgrade(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("slow")
	}
	err := runScenario(t, 1, injectedBugs{}, func(p *simDriver) error {
		if err := p.sim.Form(scenarioNodes()...); err != nil {
			return err
		}
		workloads := []workload{
			sessionWorkload("Room/0", simThink), sessionWorkload("Room/0", simThink), chatWorkload("Room/1", simThink, simMessagesPerConn),
		}
		for range simClients {
			workloads = append(workloads, workload{simThink, simTimeout, (*simClient).randomOp})
		}
		p.load = p.sim.startLoad(scenarioNodes(), workloads...)
		p.sim.classes = p.sim.nextRelease
		for i, name := range scenarioNodes() {
			time.Sleep(time.Second)
			p.stopGracefully(name)
			if err := p.healAndSettle(scenarioNodes()); err != nil {
				return err
			}
			if i == 0 { // both names work until the last node is upgraded
				p.sim.roomClass.Store(new("RenamedRoom"))
			}
			if err := p.checkNewClass(i); err != nil {
				return err
			}
		}
		time.Sleep(2 * time.Second)
		return nil
	})
	if err != nil {
		reportRun(t, err)
	}
}

// checkNewClass sends requests to the new class. They may get 503 only while old nodes remain.
func (p *simDriver) checkNewClass(upgraded int) error {
	c := p.load.client(100+upgraded, workload{simThink, simTimeout, nil})
	defer c.http.CloseIdleConnections()
	for i := range 3 {
		gateway := scenarioNodes()[i%len(scenarioNodes())]
		_, err := c.send(gateway, http.MethodPost, fmt.Sprintf("Extra/%d-%d/increment", upgraded, i), "")
		if err != nil && (upgraded == len(scenarioNodes())-1 || !isStatus(err, http.StatusServiceUnavailable)) {
			return fmt.Errorf("with %d nodes upgraded: %w", upgraded+1, err)
		}
	}
	return nil
}
