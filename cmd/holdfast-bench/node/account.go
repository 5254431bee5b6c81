package main

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// account sends coins with durable calls.
//
//	POST /transfer?to=NAME&id=ID  sends a coin
//	POST /await?id=ID             waits for that coin, unless the account has restarted
type account struct {
	state    actor.State
	balance  int
	arrivals map[string]chan struct{} // closed when the coin has arrived
}

const credit actor.MethodRef[string, struct{}] = "credit"

func accountClass() actor.Class {
	start := func(ctx context.Context, state actor.State) (*account, error) {
		balance, _, err := actor.Get[int](ctx, state.Storage(), "balance")
		return &account{state, balance, make(map[string]chan struct{})}, err
	}
	return actor.ClassOf(start, actor.Method(credit, func(a *account, ctx context.Context, id string) (struct{}, error) {
		close(a.arrival(id))
		return struct{}{}, a.add(ctx, 1)
	}))
}

func (a *account) arrival(id string) chan struct{} {
	if a.arrivals[id] == nil {
		a.arrivals[id] = make(chan struct{})
	}
	return a.arrivals[id]
}

func (a *account) add(ctx context.Context, coins int) error {
	a.balance += coins
	return actor.Put(ctx, a.state.Storage(), "balance", a.balance)
}

// ServeHTTP implements http.Handler.
func (a *account) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, query := r.Context(), r.URL.Query()
	var err error
	if id := query.Get("id"); r.URL.Path == "/transfer" {
		err = errors.Join(credit.Send(ctx, a.state.Object(a.state.Class(), query.Get("to")), id), a.add(ctx, -1))
	} else {
		err = a.await(ctx, id)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusGatewayTimeout)
	}
}

func (a *account) await(ctx context.Context, id string) error {
	arrival, late := a.arrival(id), errors.New("the coin has not arrived")
	err := a.state.Yield(ctx, func() {
		select {
		case <-arrival:
			late = nil
		case <-time.After(10 * time.Second):
		}
	})
	if err != nil {
		return err
	}
	delete(a.arrivals, id)
	return late
}
