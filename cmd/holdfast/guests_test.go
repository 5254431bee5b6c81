package main

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/client"
)

// TestGuestsWithTheBinary follows docs/guides/authentication.md on three nodes.
func TestGuestsWithTheBinary(t *testing.T) {
	rules := filepath.Join(t.TempDir(), "rules.json")
	text := `{"rules": [{"class": "Counter", "name": "{sub}"}, {"class": "ChatRoom", "name": "*"}]}`
	if err := os.WriteFile(rules, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	const lifetime = 10 * time.Second
	c := startProcesses(t, 3, "--auth", "guests", "--auth-rules", rules, "--auth-token-lifetime", lifetime.String(),
		"--shards", "4", "--log-level", "debug")
	ctx, connections := t.Context(), &http.Transport{MaxIdleConnsPerHost: 8}
	defer connections.CloseIdleConnections()
	signIn := func(secret string) (*client.Client, string, error) {
		guest, _ := client.New(client.Config{Endpoints: []string{c.url(0), c.url(1), c.url(2)}, Transport: connections, Timeout: time.Minute})
		subject, err := guest.SignInAsGuest(ctx, secret)
		return guest, subject, err
	}
	increment := func(guest *client.Client, name string) string {
		result, err := actor.Invoke[struct{ Value int }](ctx, guest.Object("Counter", name), "increment", struct{}{})
		return fmt.Sprint(result.Value, " ", err)
	}
	expect := func(what, got, want string) {
		t.Helper()
		if !strings.Contains(got, want) {
			t.Fatalf("%s: %s, want %s", what, got, want)
		}
	}

	var bots sync.WaitGroup
	for range 8 {
		bots.Go(func() {
			for range 250 {
				if _, _, err := signIn(client.NewGuestSecret()); err != nil {
					t.Errorf("one of 2,000 guests from loopback: %v", err)
					return
				}
			}
		})
	}
	bots.Wait()

	secret := client.NewGuestSecret()
	guest, subject, err := signIn(secret)
	if err != nil {
		t.Fatal(err)
	}
	expect("the guest's counter", increment(guest, subject), "1 <nil>")
	expect("another counter", increment(guest, "other"), "forbidden")
	socket := guest.Object("ChatRoom", "lobby").Connect(client.SocketOptions{})
	defer socket.Close(ctx)
	await := func(want string) {
		t.Helper()
		for {
			m, err := socket.Receive(ctx)
			if strings.Contains(fmt.Sprint(string(m.Data), err), want) {
				return
			}
			if err != nil {
				t.Fatalf("waiting for %s: %v", want, err)
			}
		}
	}
	chat := func(text string) {
		t.Helper()
		_ = socket.Send(ctx, actor.Message{Kind: actor.Text, Data: []byte(`{"type":"chat","text":"` + text + `"}`)}) // Receive reports a failure
		await(`"username":"` + subject + `","text":"` + text + `"`)
	}
	chat("first")

	c.nodes[0].kill(t)
	log := c.logs(-1)
	again, _, err := signIn(secret)
	if err != nil {
		t.Fatal(err)
	}
	expect("the same secret at another node", increment(again, subject), "2 <nil>")
	c.start(t, 0)
	<-time.After(lifetime) // every token so far has expired
	chat("second")
	expect("after the first token has expired", increment(guest, subject), "3 <nil>")

	program, _ := binary()
	if output, err := exec.Command(program, "revoke", subject, "--admin", c.nodes[2].adminURL).CombinedOutput(); err != nil {
		t.Fatalf("revoke: %v\n%s", err, output)
	}
	await("token_revoked")
	expect("a revoked guest", increment(guest, subject), "token_revoked")
	if log += c.logs(-1); strings.Contains(log, secret) || strings.Contains(log, "eyJhbGci") {
		t.Error("the log contains the secret or a token")
	}
}
