package main

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cluster/clustertest"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/client"
)

func TestLinkedAccountOnAnotherDevice(t *testing.T) {
	secret, secretFile := strings.Repeat("s", 32), filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secretFile, []byte(secret), 0o600); err != nil {
		t.Fatal(err)
	}
	provider := &holdfast.JWTConfig{Issuer: "https://login.example", Audience: "game", SecretFile: secretFile}
	options := clustertest.Options{
		Nodes: 3, Classes: classes(), Routes: routes, Auth: &holdfast.AuthConfig{Guests: true, JWT: provider, Rules: rules},
	}
	clustertest.RunWith(t, options, func(t *testing.T, c *clustertest.Cluster) {
		t.Helper()
		ctx := t.Context()
		device := func(node, token string) *client.Client {
			cfg := client.Config{Endpoints: []string{c.Node(node).URL()}, Transport: &http.Transport{DialContext: c.Dial, DisableKeepAlives: true}}
			cfg.Token = func(context.Context) (string, error) { return token, nil }
			d, _ := client.New(cfg)
			return d
		}
		guest := func(secret string) (*client.Client, string) {
			d := device("a", "")
			subject, err := d.SignInAsGuest(ctx, secret)
			if err != nil {
				t.Fatal(err)
			}
			return d, subject
		}
		post := func(d *client.Client, path, body string, want int) string {
			t.Helper()
			r, _ := http.NewRequest(http.MethodPost, path, strings.NewReader(body))
			response, err := d.Do(ctx, r)
			if failure, ok := err.(*client.Error); ok && failure.Status == want { //nolint:errorlint // Do does not wrap it
				return failure.Code
			} else if err != nil {
				t.Fatalf("POST %s: %v, want status %d", path, err, want)
			}
			defer response.Body.Close()
			text, _ := io.ReadAll(response.Body)
			if response.StatusCode != want {
				t.Fatalf("POST %s = %d %s, want %d", path, response.StatusCode, text, want)
			}
			return strings.TrimSpace(string(text))
		}
		alice, _ := auth.SignToken(secret, auth.TokenRequest{Issuer: provider.Issuer, Audience: "game", Subject: "alice", Lifetime: time.Hour})

		phoneSecret, strangerSecret := client.NewGuestSecret(), client.NewGuestSecret()
		phone, subject := guest(phoneSecret)
		increment := "/objects/Counter/" + subject + "/increment"
		post(phone, increment, "", http.StatusOK)
		post(device("b", alice), "/sign-in", "", http.StatusNotFound)
		post(phone, "/link", phoneSecret, http.StatusBadRequest)
		post(device("b", alice), "/link", "weak", http.StatusBadRequest)
		post(device("b", alice), "/link", strangerSecret, http.StatusOK) // by somebody who has stolen her token
		post(device("b", alice), "/link", phoneSecret, http.StatusConflict)
		post(device("b", alice), "/unlink", "", http.StatusOK)
		post(device("b", alice), "/link", phoneSecret, http.StatusOK)
		post(device("b", alice), "/link", phoneSecret, http.StatusOK)
		stranger, _ := guest(strangerSecret)
		post(stranger, "/sign-in", "", http.StatusNotFound)
		post(stranger, "/objects/Account/x/link", `"me"`, http.StatusForbidden)

		token := post(device("b", alice), "/sign-in", "", http.StatusOK)
		if got := post(device("c", token), increment, "", http.StatusOK); got != `{"value":2}` {
			t.Errorf("the other device increments the guest's counter to %s, want 2", got)
		}
		thief, _ := auth.SignToken(secret, auth.TokenRequest{Issuer: provider.Issuer, Audience: "game", Subject: "thief", Lifetime: time.Hour})
		post(device("b", thief), "/link", token, http.StatusBadRequest) // the guest's token does not suffice

		if err := c.Any().Revoke(ctx, subject); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		post(device("b", alice), "/sign-in", "", http.StatusForbidden)
	})
}
