package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
)

const smallRoomSize = 4

func roomPath(room int) string { return "/objects/ChatRoom/room-" + strconv.Itoa(room) }

// chatRooms is a set of rooms on one node or cluster.
type chatRooms struct {
	servers processCluster
	rooms   []*chatRoomClients
}

// dialRooms opens rooms whose members are spread over the servers.
func dialRooms(ctx context.Context, servers processCluster, rooms, size int) (chatRooms, error) {
	c := chatRooms{servers, make([]*chatRoomClients, rooms)}
	err := forEach(ctx, rooms, func(i int) (err error) {
		addresses, first := servers.addresses(), i%len(servers)
		c.rooms[i], err = dialGroup(ctx, slices.Concat(addresses[first:], addresses[:first]), roomPath(i), size)
		return err
	})
	if err != nil {
		c.close()
	}
	return c, err
}

func (c chatRooms) close() {
	for _, room := range c.rooms {
		if room != nil {
			room.close()
		}
	}
}

// chat keeps one message in flight per room. Its latency lasts until every member has received it.
func (c chatRooms) chat(ctx context.Context, length time.Duration) (sample, error) {
	latencies := make([][]time.Duration, len(c.rooms))
	meter := startMeter(c.servers)
	rate, err := perSecond(ctx, len(c.rooms), length, func(i int) error {
		took, err := c.rooms[i].broadcast(ctx, []byte(chatMessage))
		latencies[i] = append(latencies[i], took)
		return err
	})
	if err != nil {
		return sample{}, err
	}
	all := slices.Concat(latencies...)
	one := sample{rate: rate, p50: median(all), p99: quantile(all, 0.99)}
	one.serverCPU, one.clientCPU, err = meter.per(len(all))
	return one, err
}

// smallRooms compares the CPU time of a stored chat message on three nodes and on one.
func (s *clusterSuite) smallRooms(ctx context.Context) (err error) {
	shards, err := s.nodes.metric(ctx, metricShards)
	if err != nil {
		return err
	}
	single, err := startHoldfast(ctx, s.options, s.data, "--shards", fmt.Sprint(shards[0]))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, single.kill()) }()
	var sides [2]chatRooms
	for i, servers := range []processCluster{s.nodes, {single}} {
		if sides[i], err = dialRooms(ctx, servers, s.cluster.rooms, smallRoomSize); err != nil {
			return err
		}
		defer sides[i].close()
		if _, err := sides[i].chat(ctx, s.cluster.warmUp); err != nil {
			return err
		}
	}
	var results [2]samples
	var ratios []float64
	for round := range s.rounds {
		for i, side := range sides {
			profiled := s.profile(ctx, side.servers[0], fmt.Sprintf("chat-%d", len(side.servers)), s.slice)
			one, err := side.chat(ctx, s.slice)
			if err := errors.Join(err, profiled()); err != nil {
				return err
			}
			results[i] = append(results[i], one)
		}
		ratios = append(ratios, results[0][round].serverCPU.Seconds()/results[1][round].serverCPU.Seconds())
	}
	three, one, ratio := results[0].summary(), results[1].summary(), median(ratios)
	s.report.target("CPU per stored chat message against one node", duration(three.serverCPU)+" against "+duration(one.serverCPU),
		roundedUp(ratio), "≤ 2", ratio <= 2)
	s.report.chat = three
	s.report.workload(fmt.Sprintf("%s rooms of %d", count(s.cluster.rooms), smallRoomSize),
		"%s messages/s, delivered to all members in %s (p50) and %s (p99); on one node %s messages/s",
		count(three.rate), duration(three.p50), duration(three.p99), count(one.rate))
	return nil
}

// largeRoom measures the joins and broadcasts of one room whose members are spread over the nodes.
func (s *clusterSuite) largeRoom(ctx context.Context) error {
	idle, err := usageOf(s.nodes.pids()...)
	if err != nil {
		return err
	}
	profiled := s.profile(ctx, s.nodes[0], "room-join", s.slice)
	began := time.Now()
	room, err := dialRooms(ctx, s.nodes, 1, s.sockets)
	joining := time.Since(began)
	defer room.close()
	if err := errors.Join(err, profiled()); err != nil {
		return err
	}
	if _, err := room.chat(ctx, s.cluster.warmUp); err != nil {
		return err
	}
	length := time.Duration(s.rounds) * s.slice / 2
	profiled = s.profile(ctx, s.nodes[0], "room", length)
	one, err := room.chat(ctx, length)
	if err := errors.Join(err, profiled()); err != nil {
		return err
	}
	loaded, err := usageOf(s.nodes.pids()...)
	if err != nil {
		return err
	}
	s.report.workload("one room of "+count(s.sockets),
		"joined in %s; a message reaches all members in %s (p50), for %s of CPU time per member; %.0f KB resident per member",
		duration(joining), duration(one.p50), duration(one.serverCPU/time.Duration(s.sockets)),
		float64(loaded.residentBytes-idle.residentBytes)/1e3/float64(s.sockets))
	return nil
}
