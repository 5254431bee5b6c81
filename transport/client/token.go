package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// accessToken is a token and the time at which to replace it. That time is zero if the token has
// no known expiry.
type accessToken struct {
	text    string
	staleAt time.Time
}

// tokenSource returns a token to replace last, which may be empty.
type tokenSource func(ctx context.Context, last string) (string, error)

// tokenCache calls its source only when necessary.
type tokenCache struct {
	source tokenSource // may be nil
	// reuse lets a socket reconnect with the cached token, so that a restart causes no surge of sign-ins.
	reuse bool
	token chan accessToken // holds the last token, except while it is being replaced
}

func newTokenCache(source tokenSource, reuse bool) *tokenCache {
	c := &tokenCache{source: source, reuse: reuse, token: make(chan accessToken, 1)}
	c.token <- accessToken{}
	return c
}

// get returns a current token, which is empty if there is no source. It asks the source if the
// cached token is stale or equal to used, so callers that replace the same token share one call.
func (c *tokenCache) get(ctx context.Context, used string) (token accessToken, err error) {
	if c.source == nil {
		return accessToken{}, nil
	}
	select {
	case token = <-c.token:
		defer func() { c.token <- token }()
	case <-ctx.Done():
		return accessToken{}, fmt.Errorf("get a token: %w", context.Cause(ctx))
	}
	if token.text != "" && token.text != used && (token.staleAt.IsZero() || time.Now().Before(token.staleAt)) {
		return token, nil
	}
	text, err := c.source(ctx, token.text)
	if err != nil {
		token.staleAt = time.Now() // keeps the text for the next call of the source
		return token, fmt.Errorf("get a token: %w", err)
	}
	return accessToken{text: text, staleAt: staleAt(text, time.Now())}, nil
}

// staleAt returns when 80 % of a JWT's remaining lifetime will have passed. It returns zero for
// other tokens.
func staleAt(token string, now time.Time) time.Time {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return time.Time{}
	}
	var claims struct{ Exp, Iat float64 }
	data, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(data, &claims) != nil || claims.Exp == 0 {
		return time.Time{}
	}
	left := claims.Exp - float64(now.UnixMilli())/1000
	if lifetime := claims.Exp - claims.Iat; claims.Iat != 0 && (left <= 0 || left > lifetime) {
		left = lifetime // the local clock is wrong
	}
	const year = 365 * 24 * 3600 // keeps the conversion from overflowing
	return now.Add(time.Duration(min(max(1, 0.8*left), year) * float64(time.Second)))
}
