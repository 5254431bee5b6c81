package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const fanOutMessages = 20 // per round

const chatMessage = `{"type":"chat","username":"bench","text":"The quick brown fox jumps over the lazy dog."}`

// measureFanOut compares a chat broadcast with a plain loop that writes the same frame to the same
// number of sockets.
func measureFanOut(ctx context.Context, o options, dir string, t *resultTable) (err error) {
	node, err := startHoldfast(ctx, o, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, node.stop()) }()
	bare, err := startSelf(ctx, roleFanOut)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bare.stop()) }()

	room, err := dialGroup(ctx, []string{node.httpAddr}, "/objects/ChatRoom/fanout", o.sockets)
	if err != nil {
		return err
	}
	defer room.close()
	loop, err := dialGroup(ctx, []string{bare.httpAddr}, "/", o.sockets)
	if err != nil {
		return err
	}
	defer loop.close()

	if _, err := room.broadcast(ctx, []byte(chatMessage)); err != nil { // warm up, and capture the frame
		return err
	}
	frame := *room.last.Load()
	var roomTimes, loopTimes []time.Duration
	var ratios []float64
	for range o.rounds {
		var sum [2]time.Duration
		for range fanOutMessages {
			for i, side := range []struct {
				audience *chatRoomClients
				message  []byte
			}{{room, []byte(chatMessage)}, {loop, frame}} {
				took, err := side.audience.broadcast(ctx, side.message)
				if err != nil {
					return err
				}
				sum[i] += took
			}
		}
		roomTimes = append(roomTimes, sum[0]/fanOutMessages)
		loopTimes = append(loopTimes, sum[1]/fanOutMessages)
		ratios = append(ratios, float64(sum[1])/float64(sum[0]))
	}
	t.add(resultRow{
		name:     fmt.Sprintf("one chat message to %d sockets; bare: a loop of writes", o.sockets),
		holdfast: median(roomTimes).Round(10 * time.Microsecond).String(),
		other:    median(loopTimes).Round(10 * time.Microsecond).String(),
		ratio:    fmt.Sprintf("%.2f", median(ratios)),
		goal:     ">= 0.80",
	})
	return nil
}
