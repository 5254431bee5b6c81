package main

import (
	"crypto/rand"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gorilla/websocket"
)

// authClient is a user of the built-in classes at a base URL.
type authClient struct {
	t           *testing.T
	base, token string
}

// expect sends a request such as "GET /Counter/a/get". It checks that the response contains want,
// and returns it.
func (c authClient) expect(request, body, want string) string {
	c.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, _ := http.NewRequest(method, c.base+path, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+c.token)
	r.Close = true
	response, err := new(http.Client).Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	got, _ := io.ReadAll(response.Body)
	if !strings.Contains(string(got), want) {
		c.t.Errorf("%s%s = %d %s, want %s", c.base, path, response.StatusCode, got, want)
	}
	return string(got)
}

type authSocket struct {
	*websocket.Conn

	t *testing.T
}

// dial returns false if the handshake is refused.
func (c authClient) dial(path string) (authSocket, bool) {
	dialer := websocket.Dialer{Subprotocols: []string{"holdfast.v1", "holdfast.bearer." + c.token}}
	conn, _, err := dialer.Dial("ws"+strings.TrimPrefix(c.base, "http")+path, nil)
	if err == nil {
		c.t.Cleanup(func() { conn.Close() })
		conn.SetReadDeadline(time.Now().Add(2 * time.Minute))
	}
	return authSocket{conn, c.t}, err == nil
}

func (c authClient) mustDial(path string) authSocket {
	c.t.Helper()
	s, ok := c.dial(path)
	if !ok {
		c.t.Fatalf("the handshake for %s%s was refused", c.base, path)
	}
	return s
}

func (s authSocket) send(text string) { s.WriteMessage(websocket.TextMessage, []byte(text)) }

// await reads until a message or the error that ends the socket contains want.
func (s authSocket) await(want string) {
	s.t.Helper()
	for {
		_, data, err := s.ReadMessage()
		if strings.Contains(string(data), want) || err != nil && strings.Contains(err.Error(), want) {
			return
		}
		if err != nil {
			s.t.Fatalf("waiting for %s: %v", want, err)
		}
	}
}

// checkBuiltInUsers checks that mallory cannot act as alice in any class.
func checkBuiltInUsers(t *testing.T, alice, mallory authClient) {
	t.Helper()
	listener, chat := alice.mustDial("/ChatRoom/r/"), mallory.mustDial("/ChatRoom/r/")
	chat.send(`{"type":"typing","username":"alice"}`)
	listener.await(`"type":"typing","username":"mallory"`)
	chat.send(`{"type":"chat","username":"alice","text":"socket"}`)
	listener.await(`"username":"mallory","text":"socket"`)
	mallory.expect("POST /ChatRoom/r/messages", `{"text":"post"}`, "success")
	listener.await(`"username":"mallory","text":"post"`)

	alice.expect("POST /CoordinationService/c/lock", `{"key":"k","ttl":3600000}`, `"acquired":true`)
	mallory.expect("POST /CoordinationService/c/lock", `{"key":"k","ownerId":"alice"}`, `"heldBy":"alice"`)
	mallory.expect("DELETE /CoordinationService/c/lock/k", `{"ownerId":"alice"}`, "Not lock owner")
	alice.expect("DELETE /CoordinationService/c/lock/k", `{}`, `"released":true`)

	session := strings.Split(alice.expect("POST /UserSession/u/session", `{"userId":"root"}`, `"userId":"alice"`), `"`)[3]
	mallory.expect("GET /UserSession/u/session/"+session, "", "Session not found")
	mallory.expect("DELETE /UserSession/u/session/"+session, "", "Session not found")
	alice.expect("GET /UserSession/u/session/"+session, "", `"userId":"alice"`)

	alice.mustDial("/DocumentEditor/d/").await(`"userId":"alice"`)
	mallory.expect("POST /DocumentEditor/d/operations", `{"type":"insert","version":0,"position":0,"content":"x","userId":"alice"}`,
		`"userId":"mallory"`)

	mallory.expect("POST /EventStore/e/events", `{"eventType":"Note","data":{}}`, `"version":1`)
	alice.expect("GET /EventStore/e/events", "", `"userId":"mallory"`)

	x, o := alice.mustDial("/GameSession/g/"), mallory.mustDial("/GameSession/g/")
	x.send(`{"type":"move","position":4}`)
	o.await(`"type":"move","playerId":"alice"`)
	x.WriteMessage(websocket.CloseMessage, nil)
	o.await("game_paused")
	if _, ok := mallory.dial("/GameSession/g/"); ok {
		t.Error("mallory took over alice's side of the game")
	}
	alice.mustDial("/GameSession/g/").await(`"playerId":"alice","playerSymbol":"X"`)
}

// TestAuthenticationWithTheBinary follows docs/guides/authentication.md.
func TestAuthenticationWithTheBinary(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real processes")
	}
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	file := func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	run := func(args ...string) string {
		t.Helper()
		output, err := exec.Command(program, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("holdfast %s: %v\n%s", args, err, output)
		}
		return strings.TrimSpace(string(output))
	}
	secret, keys, bundle := file("secret", strings.Repeat("s", 32)), filepath.Join(dir, "keys"), filepath.Join(dir, "bundle")
	rules := file("rules", `{"rules": [{"class": "*", "name": "*"}, {"worker": "*"}]}`)
	key := run("api-key", "billing", "--keys-file", keys)
	alice, mallory := run("token", "--secret-file", secret, "--subject", "alice"), run("token", "--secret-file", secret, "--subject", "mallory")
	run("build", "../../deploy/examples/typescript", "--output", bundle)
	flags := []string{
		"--auth", "guests,jwt,keys", "--auth-secret-file", secret, "--auth-keys-file", keys, "--auth-rules", rules,
		"--shards", "2", "--log-level", "debug",
	}

	scripted := startProcess(t, filepath.Join(dir, "scripted"), append(flags, "--script", bundle)...)
	checkBuiltInUsers(t, authClient{t, scripted.url + "/api/objects", alice}, authClient{t, scripted.url + "/api/objects", mallory})
	var guest struct{ Subject, Token string }
	signedIn := authClient{t, scripted.url, ""}.expect("POST /holdfast/guest", `{"secret":"`+rand.Text()+`"}`, `"guest:`)
	if err := json.Unmarshal([]byte(signedIn), &guest); err != nil {
		t.Fatal(err)
	}
	authClient{t, scripted.url + "/api/objects", guest.Token}.expect("POST /UserSession/g/session", `{}`, `"userId":"`+guest.Subject+`"`)

	p := startProcess(t, filepath.Join(dir, "data"), flags...)
	as := func(token string) authClient { return authClient{t, p.url + "/objects", token} }
	checkBuiltInUsers(t, as(alice), as(mallory))
	as(key).expect("POST /Counter/c/increment", "", `{"value":1}`)
	as(key+"x").expect("POST /Counter/c/increment", "", "token_invalid")
	if output, err := exec.Command(program, "revoke", "billing", "--admin", p.adminURL).CombinedOutput(); err == nil ||
		!strings.Contains(string(output), "revoke key:billing") {
		t.Errorf("revoke with the bare name of a key: %v, %s; want an error with the key's subject", err, output)
	}
	run("revoke", "billing", "--user", "--admin", p.adminURL)
	as(key).expect("GET /Counter/c/get", "", `{"value":1}`)
	run("revoke", "key:billing", "--admin", p.adminURL)
	as(key).expect("GET /Counter/c/get", "", "token_revoked")
	socket := as(mallory).mustDial("/ChatRoom/r/")
	run("revoke", "mallory", "--admin", p.adminURL)
	socket.await("close 3000: token_revoked")
	p.kill(t)
	log := p.stderr.String() + scripted.stderr.String()

	p = startProcess(t, filepath.Join(dir, "data"), flags...)
	as(mallory).expect("GET /Counter/c/get", "", "token_revoked")
	if list := run("revoke", "--list", "--admin", p.adminURL); !strings.Contains(list, `"mallory"`) {
		t.Errorf("the revocation list is %q", list)
	}
	p.stop(t, syscall.SIGTERM)
	for _, token := range []string{key, alice, mallory} {
		if strings.Contains(log+p.stderr.String(), token[len(token)-20:]) {
			t.Errorf("the log contains the token %s", token)
		}
	}
}
