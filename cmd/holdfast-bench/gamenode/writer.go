package main

import (
	"context"
	"crypto/rand"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// writerBytes is the size of the value that a Writer stores per request.
const writerBytes = 480 << 10

// newWriter starts an object that turns every request, however small, into a large batch.
func newWriter(_ context.Context, state actor.State) (http.Handler, error) {
	value := make([]byte, writerBytes)
	rand.Read(value) // incompressible
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := state.Storage().Put(r.Context(), "value", value); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	}), nil
}
