package main

import (
	"context"
	"fmt"
	"time"
)

func setUpTransfers(ctx context.Context, s *session) error {
	nodes, err := s.startCluster(ctx)
	if err != nil {
		return err
	}
	s.add(nodes, requests("increments", nodes, s.scaled(httpClients), httpInterval, incrementPath, manyObjects))
	s.add(nodes, transfers("transfers", nodes, s.scaled(httpClients), httpInterval))
	s.add(nodes, requests("increments, one client", nodes, 1, 0, incrementPath, manyObjects))
	s.add(nodes, transfers("transfers, one client", nodes, 1, 0))
	return nil
}

// transfers returns a load whose operation debits one account, and then waits until the durable call that
// credits another has committed. That takes two requests.
func transfers(name string, servers processCluster, clients int, interval time.Duration) load {
	connect := func(ctx context.Context, i int) (client, error) {
		round := time.Now().UnixNano()
		c, err := dialHTTP(ctx, servers.address(i), func(step int) string {
			from := (i + step/2*clients) % manyObjects
			to, id := (from+1)%manyObjects, fmt.Sprint(round, "-", i, "-", step/2)
			if step%2 == 0 {
				return fmt.Sprintf("/objects/GoAccount/%d/transfer?to=%d&id=%s", from, to, id)
			}
			return fmt.Sprintf("/objects/GoAccount/%d/await?id=%s", to, id)
		})
		return transferClient{c}, err
	}
	return load{name: name, clients: clients, interval: interval, connect: connect}
}

type transferClient struct{ *httpClient }

func (c transferClient) do(ctx context.Context, n int) error {
	if err := c.httpClient.do(ctx, 2*n); err != nil {
		return err
	}
	return c.httpClient.do(ctx, 2*n+1)
}
