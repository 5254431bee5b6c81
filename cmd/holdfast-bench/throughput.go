package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
)

const manyObjects = 1000

func oneIncrement(int, int) string { return "/objects/Counter/one/increment" }

// manyIncrements spreads the requests of clients over manyObjects objects.
func manyIncrements(clients int) func(client, request int) string {
	return func(client, request int) string {
		return "/objects/Counter/many-" + strconv.Itoa((client+request*clients)%manyObjects) + "/increment"
	}
}

// measureThroughput compares the rate of durable increments with that of an empty net/http handler.
// It measures both one object and many objects.
func measureThroughput(ctx context.Context, o options, dir string, t *resultTable) (err error) {
	node, err := startHoldfast(ctx, o, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, node.stop()) }()
	bare, err := startSelf(ctx, roleEmpty)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bare.stop()) }()

	many := httpLoad{addresses: []string{node.httpAddr}, clients: o.clients, path: manyIncrements(o.clients)}
	one := httpLoad{addresses: []string{node.httpAddr}, clients: o.clients, path: oneIncrement}
	empty := httpLoad{
		addresses: []string{bare.httpAddr}, clients: o.clients,
		path: oneIncrement,
	}

	if _, err := many.run(ctx, o.slice); err != nil { // warm up
		return err
	}
	var rates [3][]float64
	var shares [2][]float64
	for range o.rounds {
		var turn [3]float64
		for i, l := range []httpLoad{many, one, empty} {
			result, err := l.run(ctx, o.slice)
			if err != nil {
				return err
			}
			turn[i] = result.rate
			rates[i] = append(rates[i], result.rate)
		}
		shares[0] = append(shares[0], turn[0]/turn[2])
		shares[1] = append(shares[1], turn[1]/turn[2])
	}
	for i, what := range []string{fmt.Sprintf("%d objects", manyObjects), "1 object"} {
		t.add(resultRow{
			name:     fmt.Sprintf("durable increments/s, %s, %d connections", what, o.clients),
			holdfast: fmt.Sprintf("%.0f", median(rates[i])),
			other:    fmt.Sprintf("%.0f", median(rates[2])),
			ratio:    fmt.Sprintf("%.2f", median(shares[i])),
			goal:     []string{">= 0.50", ">= 0.33"}[i],
		})
	}
	return nil
}
