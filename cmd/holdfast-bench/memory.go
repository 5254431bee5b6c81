package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// measureMemory reports resident memory, because JavaScript and SQLite allocate outside the Go heap. A low
// GOGC keeps most garbage out of the result. Each figure has new servers, which have no freed memory to reuse.
func measureMemory(ctx context.Context, s *session) error {
	environment := []string{"GOGC=20"}
	for _, kind := range []struct {
		name, path, goPath string
		count              int
	}{
		{"idle object", "/Counter/%d/increment", incrementPath, 3000},        // workerd keeps three files open for each
		{"open database", "/RowStore/%d/create", goRowStore + "create", 400}, // so few that a node keeps all open
	} {
		node, err := s.startNode(ctx, environment, "--idle-timeout=1h")
		if err != nil {
			return err
		}
		workers, err := s.startWorkers(ctx, environment)
		if err != nil {
			return err
		}
		for i, t := range slices.Insert(workers, 0, target{name: "Go", servers: node}) {
			path := kind.path
			if i == 0 {
				path = kind.goPath
			}
			create := func(first, end int) error { return callEach(ctx, t.servers, path, first, end) }
			if err := s.addGrowth(kind.name+", "+t.name, t.servers, s.scaled(kind.count), create); err != nil {
				return err
			}
		}
	}
	node, err := s.startNode(ctx, environment)
	if err != nil {
		return err
	}
	var rooms []client
	defer func() {
		for _, room := range rooms {
			room.close()
		}
	}()
	return s.addGrowth("idle socket", node, s.scaled(5000), func(first, end int) error {
		room, err := dialChat(ctx, node, 0, fmt.Sprintf(chatPath, first), end-first)
		if err == nil {
			rooms = append(rooms, room)
		}
		return err
	})
}

// maxWarm keeps 10,000 more sockets within what one address may open with a limit of 20,000 files.
const maxWarm = 2500

// addGrowth adds the growth of the servers per item that create makes. It first creates up to half as many,
// which fill the caches and pools that the items share.
func (s *session) addGrowth(name string, servers processCluster, count int, create func(first, end int) error) error {
	warm := min(count/2, maxWarm)
	err := create(0, warm)
	before, usageErr := servers.usage()
	if err := errors.Join(err, usageErr); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	err = create(warm, warm+count)
	after, usageErr := servers.usage()
	if err := errors.Join(err, usageErr); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	s.figures = append(s.figures, figure{name, fmt.Sprintf("%.1f KB", float64(after.residentBytes-before.residentBytes)/1e3/float64(count))})
	return nil
}
