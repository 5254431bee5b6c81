package bank

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// Profile holds a user's display name, of which a service outside the cluster keeps a copy.
type Profile struct {
	state   actor.State
	webhook string // the service's URL
}

// Change is what the service receives.
type Change struct {
	User    string `json:"user"`
	Name    string `json:"name"`
	Version int    `json:"version"`
}

const (
	mirror actor.MethodRef[Change, struct{}] = "mirror"
	revert actor.MethodRef[string, struct{}] = "revert"
)

// Rename stores the name, and sends the change to the object itself.
func (p *Profile) Rename(ctx context.Context, name string) (none struct{}, err error) {
	last, _, err := actor.Get[Change](ctx, p.state.Storage(), "profile")
	if err != nil {
		return none, err
	}
	change := Change{User: p.state.Name(), Name: name, Version: last.Version + 1}
	if err := mirror.Send(ctx, p.state.Object("Profile", p.state.Name()), change); err != nil {
		return none, err
	}
	return none, actor.Put(ctx, p.state.Storage(), "profile", change)
}

// Mirror passes a change on. It writes nothing, so it is retried until it succeeds.
func (p *Profile) Mirror(ctx context.Context, change Change) (struct{}, error) {
	return struct{}{}, p.state.Outside(ctx, func(ctx context.Context) error { return post(ctx, p.webhook, change) })
}

// Disguise renames the user for an hour.
func (p *Profile) Disguise(ctx context.Context, name string) (none struct{}, err error) {
	if err := revert.Schedule(ctx, p.state.Storage(), "disguise", time.Now().Add(time.Hour), p.state.Name()); err != nil {
		return none, err
	}
	return p.Rename(ctx, name)
}

func post(ctx context.Context, url string, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := (&http.Client{Timeout: 10 * time.Second}).Do(r)
	if err != nil {
		return err
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("the webhook responded with %s", response.Status)
	}
	return errors.Join(err, response.Body.Close())
}

// ProfileClass returns the class of profiles.
func ProfileClass(webhook string) actor.Class {
	return actor.ClassOf(func(_ context.Context, s actor.State) (*Profile, error) { return &Profile{s, webhook}, nil },
		actor.Method("rename", (*Profile).Rename), actor.Method("disguise", (*Profile).Disguise),
		actor.Method(mirror, (*Profile).Mirror).Internal(), actor.Method(revert, (*Profile).Rename).Internal())
}
