package client

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"time"
)

// NewGuestSecret returns a random secret for [Client.SignInAsGuest].
func NewGuestSecret() string { return rand.Text() }

// SignInAsGuest signs in as the guest that secret stands for, and returns the guest's subject. The nodes need
// --auth guests. From then on the client uses and renews that guest's tokens instead of Config.Token, so call it
// before anything else. It retries like any call, and its error is an [*Error].
//
// Create the secret with [NewGuestSecret] and keep it on the device. Whoever has it is the guest, and a lost one
// cannot be recovered.
func (c *Client) SignInAsGuest(ctx context.Context, secret string) (subject string, _ error) {
	first, failure := c.signIn(ctx, secret, "")
	if failure != nil {
		return "", failure
	}
	tokens := newTokenCache(func(ctx context.Context, last string) (string, error) {
		next, failure := c.signIn(ctx, secret, last)
		switch {
		case failure == nil:
			return next.Token, nil
		case failure.Code == "token_revoked", failure.Code == "guests_disabled":
			return "", &signInRefusedError{failure}
		}
		return "", failure
	}, true)
	<-tokens.token
	tokens.token <- accessToken{text: first.Token, staleAt: staleAt(first.Token, time.Now())}
	c.tokens.Store(tokens)
	return first.Subject, nil
}

type signInResponse struct{ Subject, Token string }

// signIn exchanges a secret for a token. With the guest's last token, the request does not count as a new guest of
// its address.
func (c *Client) signIn(ctx context.Context, secret, last string) (result signInResponse, _ *Error) {
	body, _ := json.Marshal(map[string]string{"secret": secret, "token": last}) // cannot fail
	request := &call{
		client: c, method: http.MethodPost, path: "/holdfast/guest", header: http.Header{"Content-Type": {"application/json"}},
		body: body, safe: true, signIn: true,
	}
	response, err := request.run(ctx)
	if failure, ok := errors.AsType[*Error](err); ok {
		return result, failure
	}
	defer response.Body.Close()
	if json.NewDecoder(response.Body).Decode(&result) != nil || result.Subject == "" || result.Token == "" {
		return result, &Error{Status: response.StatusCode, Message: "the response has no token: is the endpoint a node with --auth guests?"}
	}
	return result, nil
}

// signInRefusedError means that the cluster has refused to renew a guest's token, and would do so again.
type signInRefusedError struct{ response *Error }

// Error implements error.
func (e *signInRefusedError) Error() string { return e.response.Error() }
