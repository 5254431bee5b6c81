package main

import (
	"context"
	"errors"
	"fmt"
	"net"
)

// freeAddresses returns loopback addresses that are free for TCP and UDP. Cluster members need each
// other's addresses before they start, so they cannot use port 0. If another program takes a port
// first, the start fails.
func freeAddresses(ctx context.Context, count int) (addresses []string, err error) {
	var listen net.ListenConfig
	var open []interface{ Close() error }
	defer func() {
		for _, o := range open {
			err = errors.Join(err, o.Close())
		}
	}()
	for tries := 0; len(addresses) < count; tries++ {
		if tries == 10*count {
			return nil, errors.New("find free ports: too many are taken")
		}
		stream, err := listen.Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return nil, fmt.Errorf("find free ports: %w", err)
		}
		open = append(open, stream)
		packets, err := listen.ListenPacket(ctx, "udp", stream.Addr().String())
		if err != nil {
			continue // the UDP port is in use
		}
		open = append(open, packets)
		addresses = append(addresses, stream.Addr().String())
	}
	return addresses, nil
}
