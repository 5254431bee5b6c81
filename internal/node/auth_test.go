package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/auth"
)

const (
	jwtSecret  = "0123456789abcdef0123456789abcdef"
	sessionKey = "holdfast.session.0123456789abcdefghijklmn"
	testRules  = `{"rules": [
		{"class": "Room", "name": "*"},
		{"who": "anyone", "class": "Room", "name": "public"},
		{"class": "Inbox", "name": "{sub}"},
		{"class": "Inbox", "name": "{sub}/*", "methods": ["GET /who"]}
	]}`
)

// room reports the identities that its handlers see. It refuses the subjects that it has banned.
type room struct{ state actor.State }

func describe(id actor.Identity) string { return "[" + id.Subject + string(id.Claims) + "]" }

func (o *room) Authorize(ctx context.Context, access actor.Access) error {
	_, banned, err := o.state.Storage().Get(ctx, "banned/"+access.Identity.Subject)
	if banned {
		return actor.ErrForbidden
	}
	return err
}

func (o *room) Whoami(ctx context.Context, _ struct{}) (string, error) {
	return actor.IdentityOf(ctx).Subject, nil
}

func (o *room) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, argument := r.Context(), r.URL.RawQuery
	var reply string
	var err error
	switch r.URL.Path {
	case "/socket":
		if _, err = o.state.AcceptSocket(w, r, actor.SocketOptions{}); err == nil {
			return
		}
	case "/who":
		reply = describe(actor.IdentityOf(ctx))
	case "/headers":
		reply = fmt.Sprint(r.Header)
	case "/count":
		reply, err = o.count(ctx)
	case "/ban":
		err = o.state.Storage().Put(ctx, "banned/"+argument, nil)
	case "/via": // asks the rooms in the query, each through the previous one
		reply, err = o.call(ctx, argument, r.Header)
	}
	if err != nil {
		reply = err.Error()
	}
	_, _ = io.WriteString(w, reply)
}

func (o *room) count(ctx context.Context) (string, error) {
	n, _, err := actor.Get[int](ctx, o.state.Storage(), "count")
	return strconv.Itoa(n+1) + describe(actor.IdentityOf(ctx)), errors.Join(err, actor.Put(ctx, o.state.Storage(), "count", n+1))
}

func (o *room) call(ctx context.Context, names string, header http.Header) (string, error) {
	name, rest, more := strings.Cut(names, ",")
	path := "/who"
	if more {
		path = "/via?" + rest
	}
	stub := o.state.Object("Room", name)
	r, _ := http.NewRequest(http.MethodGet, "http://object"+path, nil)
	r.Header = header.Clone()
	r.Header.Set("Holdfast-Identity", forgedIdentity())
	response, err := stub.Do(ctx, r)
	if errors.Is(err, actor.ErrForbidden) { // the text names the callee's node if that is another one
		return "", actor.ErrForbidden
	}
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

// forgedIdentity is the header with which a node would forward a request of "admin".
func forgedIdentity() string {
	return string(record.AppendIdentity(nil, actor.Identity{Issuer: "holdfast", Subject: "admin"}))
}

func (o *room) SocketMessage(ctx context.Context, socket actor.Socket, m actor.Message) error {
	reply, err := o.count(ctx)
	if socket.Identity() != actor.IdentityOf(ctx) {
		reply = "the socket has another identity"
	}
	return errors.Join(err, socket.SendText(ctx, string(m.Data)+":"+reply))
}

func (o *room) SocketClose(ctx context.Context, _ actor.Socket, info actor.CloseInfo) error {
	text := fmt.Sprint("left:", info.Code, describe(actor.IdentityOf(ctx)))
	return o.state.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: []byte(text)}, actor.BroadcastOptions{})
}

// authCluster is a cluster that accepts JWTs and one API key.
type authCluster struct {
	*clustersim.Cluster

	t           *testing.T
	client      *http.Client
	rulesFile   string
	apiKey      string
	activations atomic.Int64
	log         hosttest.LogBuffer
	tokens      []string
}

// inAuthBubble runs a test. It also checks that no token was logged, even at debug level.
func inAuthBubble(t *testing.T, names []string, change func(*holdfast.Config), test func(*testing.T, *authCluster)) {
	t.Helper()
	clustersim.Bubble(t, func(t *testing.T) {
		file := func(content string) string {
			path := filepath.Join(t.TempDir(), "file")
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			return path
		}
		key, line, _ := auth.NewAPIKey("billing")
		c := &authCluster{t: t, rulesFile: file(testRules), apiKey: key, tokens: []string{key}}
		settings := holdfast.AuthConfig{
			RulesFile: c.rulesFile, KeysFile: file(line), Cookie: "jwt",
			JWT: &holdfast.JWTConfig{SecretFile: file(jwtSecret), Claims: []string{"role"}},
		}
		class := actor.ClassOf(func(_ context.Context, state actor.State) (*room, error) {
			c.activations.Add(1)
			return &room{state}, nil
		}, actor.Method("whoami", (*room).Whoami))
		c.Cluster = clustersim.New(t, 0, func(_ string, config *holdfast.Config) {
			own := settings
			config.Classes, config.Auth = map[string]actor.Class{"Room": class, "Inbox": class}, &own
			config.Cluster.AdvertiseURL = "http://" + config.Name
			config.Log = slog.New(slog.NewTextHandler(&c.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
			if change != nil {
				change(config)
			}
		})
		defer c.Close()
		if err := c.Form(names...); err != nil {
			t.Fatal(err)
		}
		c.client = c.Client()
		test(t, c)
		log := c.log.String()
		for _, token := range append(c.tokens, jwtSecret) {
			if strings.Contains(log, token[len(token)-20:]) {
				t.Errorf("the log contains the token %s", token)
			}
		}
	})
}

func (c *authCluster) token(subject string, lifetime time.Duration, claims map[string]any) string {
	token, err := auth.SignToken(jwtSecret, auth.TokenRequest{
		Issuer: "holdfast", Audience: "holdfast", Subject: subject, Lifetime: lifetime, Claims: claims,
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.tokens = append(c.tokens, token)
	return token
}

func (c *authCluster) user(subject string) string { return c.token(subject, time.Hour, nil) }

// send sends a request such as "GET /objects/…". It returns the body, or the code of an error.
func (c *authCluster) send(url, token, request string, headers ...string) (string, http.Header) {
	c.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, _ := http.NewRequest(method, url+path, nil)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	for header := range slices.Chunk(headers, 2) {
		r.Header.Set(header[0], header[1])
	}
	response, err := c.client.Do(r)
	if err != nil {
		c.t.Fatalf("%s: %v", request, err)
	}
	return readOutcome(response), response.Header
}

func readOutcome(response *http.Response) string {
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	var failure struct{ Error struct{ Code string } }
	if response.StatusCode >= 400 && json.Unmarshal(body, &failure) == nil {
		return failure.Error.Code
	}
	return strings.TrimSpace(string(body))
}

func (c *authCluster) expect(node, token, request, want string, headers ...string) {
	c.t.Helper()
	if got, _ := c.send(c.Node(node).URL(), token, request, headers...); got != want {
		c.t.Errorf("%s at node %s = %q, want %q", request, node, got, want)
	}
}

// testSocket reads in the background, so that it answers pings and Close frames.
type testSocket struct {
	*websocket.Conn

	t        *testing.T
	session  string
	received chan string // ends with "closed CODE REASON"
}

func (c *authCluster) tryDial(node, token string, protocols ...string) (*websocket.Conn, *http.Response, error) {
	dialer := websocket.Dialer{NetDialContext: c.Dial, Subprotocols: append(protocols, "holdfast.v1", "holdfast.bearer."+token)}
	return dialer.Dial("ws://"+node+":80/objects/Room/r/socket", nil)
}

func (c *authCluster) dial(node, token string, protocols ...string) *testSocket {
	c.t.Helper()
	conn, response, err := c.tryDial(node, token, protocols...)
	if err != nil || conn.Subprotocol() != "holdfast.v1" {
		c.t.Fatalf("dial node %s: %v, %v", node, response, err)
	}
	c.t.Cleanup(func() { conn.Close() })
	s := &testSocket{Conn: conn, t: c.t, session: response.Header.Get(actor.SessionHeader), received: make(chan string, 4096)}
	go func() {
		defer conn.Close()
		for {
			_, data, err := conn.ReadMessage()
			if closed, ok := errors.AsType[*websocket.CloseError](err); ok {
				s.received <- fmt.Sprint("closed ", closed.Code, " ", closed.Text)
			}
			if err != nil {
				return
			}
			s.received <- string(data)
		}
	}()
	return s
}

func (s *testSocket) send(text string) {
	s.t.Helper()
	if err := s.WriteMessage(websocket.TextMessage, []byte(text)); err != nil {
		s.t.Fatal(err)
	}
}

// expect checks the next message. It skips the notices about other sockets unless it expects one.
func (s *testSocket) expect(want string) {
	s.t.Helper()
	for timeout := time.After(2 * time.Minute); ; {
		select {
		case got := <-s.received:
			if strings.HasPrefix(got, "left:") && !strings.HasPrefix(want, "left:") {
				continue
			}
			if got != want {
				s.t.Fatalf("received %q, want %q", got, want)
			}
			return
		case <-timeout:
			s.t.Fatalf("received nothing, want %q", want)
		}
	}
}

var (
	oneNode    = []string{"a"}
	threeNodes = []string{"a", "b", "c"}
)

// other returns a node that does not own the room "r".
func (c *authCluster) other() string {
	owner := c.Owner("Room", "r").Name()
	return slices.DeleteFunc(c.Up(), func(name string) bool { return name == owner })[0]
}

func TestIdentityReachesHandlersOnEveryNode(t *testing.T) {
	inAuthBubble(t, threeNodes, nil, func(t *testing.T, c *authCluster) {
		alice := c.token("alice", time.Hour, map[string]any{"role": "editor", "email": "private"})
		const described = `[alice{"role":"editor"}]`
		for _, node := range threeNodes {
			c.expect(node, alice, "GET /objects/Room/r/who", described)
			c.expect(node, alice, "POST /objects/Room/r/whoami", `"alice"`)
			c.expect(node, alice, "GET /objects/Room/r/via?1,2,3,4,5,6,7,8,r", described)
			c.expect(node, "", "GET /objects/Room/r/who", described, "Cookie", "jwt="+alice)
			c.expect(node, c.apiKey, "GET /objects/Room/r/who", "[key:billing]")
			seen, _ := c.send(c.Node(node).URL(), alice, "GET /objects/Room/r/headers", "Cookie", "theme=dark; jwt="+alice)
			if strings.Contains(seen, alice) || strings.Contains(seen, "Holdfast-") || !strings.Contains(seen, "theme=dark") {
				t.Errorf("at node %s, the class sees the headers %s", node, seen)
			}
		}

		s := c.dial(c.other(), alice)
		s.send("open")
		s.expect("open:1" + described)
		before := c.activations.Load()
		time.Sleep(10 * time.Second)
		s.send("hibernated")
		s.expect("hibernated:2" + described)
		if c.activations.Load() == before {
			t.Error("the object did not hibernate")
		}
		c.Owner("Room", "r").Crash(true)
		s.send("failed over")
		s.expect("failed over:3" + described)
	})
}

func TestIdentityHeaderCannotBeForged(t *testing.T) {
	// Control characters are not allowed in HTTP headers, but a program can pass them to Node.Handler.
	forge := func(config *holdfast.Config) {
		config.HTTP.Middleware = func(next http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				r.Header.Set("Holdfast-Identity", forgedIdentity())
				next.ServeHTTP(w, r)
			})
		}
	}
	inAuthBubble(t, threeNodes, forge, func(_ *testing.T, c *authCluster) {
		for _, node := range threeNodes {
			c.expect(node, c.user("mallory"), "GET /objects/Room/r/who", "[mallory]")
			c.expect(node, "", "GET /objects/Room/public/who", "[]")
			c.expect(node, "", "GET /objects/Room/public/via?1,2,3,4,5,6,7,8", "[]")
			c.expect(node, "", "GET /objects/Inbox/admin/who", "unauthenticated")
		}
	})
}

func TestRulesApplyBeforeActivation(t *testing.T) {
	inAuthBubble(t, oneNode, nil, func(t *testing.T, c *authCluster) {
		alice, node := c.user("alice"), c.Node("a").Running()
		for _, request := range []string{
			"GET /objects/Inbox/bob/who", "GET /objects/Inbox/%62ob/who", "GET /objects/Inbox/%2561lice/who",
			"GET /objects/Inbox/alice%00/who", "GET /objects/Inbox/bob%2F..%2Falice/who", "GET /objects/Inbox/%7Bsub%7D/who",
			"GET /objects/Missing/alice/who", "POST /objects/Inbox/alice%2Fx/who",
			"WEBSOCKET /objects/Inbox/alice/who", "POST /ids/Inbox",
			"GET /ids/Inbox/" + node.Object("Inbox", "bob").ID().String() + "/who",
			"GET /ids/Inbox/" + node.Object("Inbox", "alice").ID().String() + "/who",
		} {
			c.expect("a", alice, request, "forbidden")
		}
		c.expect("a", alice, "GET /objects/%49nbox/alice/who", "bad_url")
		c.expect("a", alice, "GET /objects/Inbox/alice%2Fx/who/../count", "forbidden")
		if _, h := c.send(c.Node("a").URL(), alice, "HEAD /objects/Inbox/alice%2Fx/who"); h.Get("Holdfast-Problem") != "forbidden" {
			t.Errorf("HEAD with a rule for GET has the headers %v, want a denial", h)
		}
		c.expect("a", "", "GET /objects/Missing/x/", "unauthenticated")
		c.expect("a", alice+"x", "GET /objects/Room/r/who", "token_invalid")
		c.expect("a", "", "GET /objects/Room/r/who?access_token="+alice, "unauthenticated")
		c.expect("a", "", "GET /objects", `{"classes":[]}`)
		if n := c.activations.Load(); n != 0 {
			t.Errorf("denied requests activated %d objects", n)
		}
		c.expect("a", alice, "GET /objects/Inbox/%61lice/who", "[alice]")
		c.expect("a", alice, "GET /objects/Inbox/alice%2Fx/who", "[alice]")
		c.expect("a", alice, "GET /ids/Room/"+node.Object("Room", "r").ID().String()+"/who", "[alice]")

		s := c.dial("a", alice)
		if err := os.WriteFile(c.rulesFile, []byte(`{"rules": []}`), 0o600); err != nil {
			t.Fatal(err)
		}
		s.expect("closed 3003 forbidden")
		c.expect("a", alice, "GET /objects/Room/r/who", "forbidden")
	})
}

func TestSessionCannotBeResumedByAnotherIdentity(t *testing.T) {
	inAuthBubble(t, oneNode, nil, func(t *testing.T, c *authCluster) {
		alice := c.dial("a", c.user("alice"), sessionKey)
		mallory := c.dial("a", c.user("mallory"), sessionKey)
		mallory.send("m")
		mallory.expect("m:1[mallory]")
		alice.send("a")
		alice.expect("a:2[alice]")
		if again := c.dial("a", c.user("alice"), sessionKey); mallory.session != "new" || again.session != "resumed" {
			t.Errorf("mallory's session is %q and alice's %q, want new and resumed", mallory.session, again.session)
		}
	})
}

func TestDroppedSessionsCountAsSockets(t *testing.T) {
	limit := func(config *holdfast.Config) { config.Limits.Rates.Identity.Sockets = 2 }
	inAuthBubble(t, oneNode, limit, func(t *testing.T, c *authCluster) {
		alice := c.user("alice")
		drop := func(s *testSocket) {
			s.Close()
			time.Sleep(time.Second)
		}
		drop(c.dial("a", alice, sessionKey+"1"))
		drop(c.dial("a", alice, sessionKey+"2"))
		for range 3 {
			if _, response, err := c.tryDial("a", alice, sessionKey+"3"); err == nil || readOutcome(response) != "too_many_client_sockets" {
				t.Fatalf("a third session: %v, %v; want 429", response, err)
			}
			resumed := c.dial("a", alice, sessionKey+"1")
			if resumed.session != "resumed" {
				t.Errorf("at the limit, a known session is %q, want resumed", resumed.session)
			}
			drop(resumed)
		}
		time.Sleep(time.Minute) // the sessions expire
		c.dial("a", alice, sessionKey+"3")
		c.dial("a", alice, sessionKey+"4")
	})
}

func TestOpenAccessIsLogged(t *testing.T) {
	open := func(config *holdfast.Config) { config.Auth = &holdfast.AuthConfig{Disabled: true} }
	for want, change := range map[string]func(*holdfast.Config){`rules="[rule 2: objects Room/public]"`: nil, "the Go classes [Inbox Room]": open} {
		inAuthBubble(t, oneNode, change, func(t *testing.T, c *authCluster) {
			if log := c.log.String(); !strings.Contains(log, `msg="reachable without credentials"`) || !strings.Contains(log, want) {
				t.Errorf("the log lacks %s:\n%s", want, log)
			}
		})
	}
}

func TestIdempotencyKeysAreScopedToIdentity(t *testing.T) {
	inAuthBubble(t, oneNode, nil, func(t *testing.T, c *authCluster) {
		const request = "POST /objects/Room/public/count"
		for range 2 { // with new tokens
			c.expect("a", c.user("alice"), request, "1[alice]", "Idempotency-Key", "k")
			c.expect("a", c.user("mallory"), request, "2[mallory]", "Idempotency-Key", "k")
			c.expect("a", "", request, "3[]", "Idempotency-Key", "k")
		}
	})
}

func TestAuthorizeGuardsEveryEvent(t *testing.T) {
	inAuthBubble(t, threeNodes, nil, func(t *testing.T, c *authCluster) {
		node, alice, bob := c.other(), c.user("alice"), c.user("bob")
		witness, s := c.dial(node, alice), c.dial(node, bob, sessionKey)
		c.expect(node, bob, "POST /objects/Room/r/count", "1[bob]", "Idempotency-Key", "k")
		c.expect(node, alice, "POST /objects/Room/r/ban?bob", "")

		c.expect(node, bob, "POST /objects/Room/r/whoami", "forbidden")
		c.expect(node, bob, "POST /objects/Room/r/count", "forbidden", "Idempotency-Key", "k")
		c.expect(node, bob, "GET /objects/Room/other/via?r", actor.ErrForbidden.Error())
		if _, response, err := c.tryDial(node, bob, sessionKey); err == nil || readOutcome(response) != "forbidden" {
			t.Errorf("resume after the ban: %v, want forbidden", err)
		}
		s.send("first")
		s.send("second")
		s.expect("closed 3003 forbidden")
		witness.expect("left:3003[bob]")
		c.expect(node, alice, "POST /objects/Room/r/count", "2[alice]")
	})
}

func TestSocketDoesNotOutliveItsToken(t *testing.T) {
	inAuthBubble(t, oneNode, nil, func(t *testing.T, c *authCluster) {
		token, expires := c.token("alice", time.Minute, nil), time.Now().Add(time.Minute).Truncate(time.Second)
		s := c.dial("a", token, sessionKey)
		s.expect("closed 3000 token_expired")
		if late := time.Since(expires); late < 0 || late > 100*time.Millisecond {
			t.Errorf("the socket was closed %v after its token expired", late)
		}
		if _, response, err := c.tryDial("a", token, sessionKey); err == nil || readOutcome(response) != "token_expired" {
			t.Errorf("resume with the expired token: %v, want token_expired", err)
		}
		if s = c.dial("a", c.user("alice"), sessionKey); s.session != "resumed" {
			t.Errorf("with a new token the session is %q, want resumed", s.session)
		}

		// This client never reads the Close frame, and keeps sending.
		deaf, _, err := c.tryDial("a", c.token("mallory", 5*time.Second, nil))
		if err != nil {
			t.Fatal(err)
		}
		defer deaf.Close()
		for range 200 {
			_ = deaf.WriteMessage(websocket.TextMessage, []byte("x"))
			time.Sleep(100 * time.Millisecond)
		}
		got, _ := c.send(c.Node("a").URL(), c.user("alice"), "POST /objects/Room/r/count")
		if n, _ := strconv.Atoi(strings.TrimSuffix(got, "[alice]")); n < 40 || n > 72 {
			t.Errorf("the count is %s, want only the messages of the token's 5 s and the following 2 s", got)
		}
	})
}

func TestRefreshLosesNoMessage(t *testing.T) {
	inAuthBubble(t, threeNodes, nil, func(t *testing.T, c *authCluster) {
		node := c.other()
		s := c.dial(node, c.token("alice", 3*time.Second, nil), sessionKey)
		const messages = 1000
		for i := range messages { // for 10 s
			if s.send("m"); i%100 == 0 {
				s.send("holdfast.refresh." + c.token("alice", 3*time.Second, nil))
			}
			time.Sleep(10 * time.Millisecond)
		}
		for i := range messages {
			s.expect(fmt.Sprintf("m:%d[alice]", i+1))
		}

		promoted := c.token("alice", time.Hour, map[string]any{"role": "editor"})
		s.send("holdfast.refresh." + promoted)
		s.send("in transit")
		s.expect("closed 3000 claims_changed")
		time.Sleep(time.Second)
		s = c.dial(node, promoted, sessionKey)
		for <-s.received != "in transit:1001[alice]" { // a resume first repeats the frames that were not confirmed
		}
		time.Sleep(10 * time.Second) // the new claims must survive hibernation
		s.send("m")
		s.expect(`m:1002[alice{"role":"editor"}]`)

		s.send("holdfast.refresh." + c.user("bob"))
		s.expect("closed 3000 token_invalid")
	})
}

func TestRevocationIsClusterWideAndDurable(t *testing.T) {
	inAuthBubble(t, threeNodes, nil, func(t *testing.T, c *authCluster) {
		alice := c.user("alice")
		var sockets []*testSocket
		for _, node := range threeNodes {
			sockets = append(sockets, c.dial(node, alice, sessionKey+node))
		}
		bob, began := c.dial("a", c.user("bob")), time.Now()
		if got, _ := c.send(c.Node("b").AdminURL(), "", "POST /api/v1/revocations?subject=alice"); !strings.Contains(got, `"alice"`) {
			t.Fatalf("revoke: %s", got)
		}
		for _, s := range sockets {
			s.expect("closed 3000 token_revoked")
		}
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("closing the sockets took %v, want at most 2 s", took)
		}
		bob.expect("left:3000[alice]")
		bob.send("m")
		bob.expect("m:1[bob]")

		for _, node := range threeNodes {
			c.Node(node).Crash(true)
		}
		for _, node := range threeNodes {
			c.Node(node).StartAsync()
		}
		for _, node := range threeNodes {
			if err := c.Node(node).Wait(c.Timeout()); err != nil {
				t.Fatal(err)
			}
		}
		c.client = c.Client()
		for _, node := range threeNodes {
			c.expect(node, alice, "GET /objects/Room/r/who", "token_revoked")
		}
		if err := c.Eventually("a cluster", c.Timeout(), c.Owned); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		c.expect("a", c.user("alice"), "GET /objects/Room/r/who", "[alice]")
		c.send(c.Node("c").AdminURL(), "", "DELETE /api/v1/revocations?subject=alice")
		time.Sleep(time.Second)
		c.expect("a", alice, "GET /objects/Room/r/who", "[alice]")
	})
}

func TestOnlyBackendsLearnOwners(t *testing.T) {
	inAuthBubble(t, oneNode, nil, func(t *testing.T, c *authCluster) {
		for token, want := range map[string]string{c.apiKey: "http://a", c.user("alice"): ""} {
			r, _ := http.NewRequest(http.MethodGet, "http://localhost/objects/Room/r/who", nil)
			r.RemoteAddr, r.Header = "127.0.0.1:1", http.Header{"Authorization": {"Bearer " + token}, transport.HeaderDirect: {"1"}}
			w := httptest.NewRecorder()
			c.Node("a").Running().Handler().ServeHTTP(w, r)
			if got := w.Header().Get(transport.HeaderOwnerURL); w.Code != http.StatusOK || got != want {
				t.Errorf("%s: status %d, owner %q; want 200 and %q", w.Body, w.Code, got, want)
			}
		}
	})
}

// A socket that a Worker serves itself is closed like any other when its grant ends.
func TestWorkerSocketEndsWithItsGrant(t *testing.T) {
	worker := func(config *holdfast.Config) {
		config.HTTP.Route = func(*http.Request) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				conn, err := record.HandshakeOf(r.Context()).Accept("")
				if err != nil {
					t.Error(err)
					return
				}
				go func() {
					for m, err := conn.Receive(); err == nil; m, err = conn.Receive() {
						conn.Send(m)
					}
				}()
				w.WriteHeader(http.StatusSwitchingProtocols)
			})
		}
	}
	inAuthBubble(t, oneNode, worker, func(t *testing.T, c *authCluster) {
		if err := os.WriteFile(c.rulesFile, []byte(`{"rules": [{"worker": "*"}]}`), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		alice, bob := c.dial("a", c.user("alice")), c.dial("a", c.token("bob", time.Minute, nil))
		bob.send("holdfast.refresh." + c.token("bob", 90*time.Second, nil))
		time.Sleep(70 * time.Second)
		for _, s := range []*testSocket{alice, bob} {
			s.send("m")
			s.expect("m")
		}
		c.send(c.Node("a").AdminURL(), "", "POST /api/v1/revocations?subject=alice")
		alice.expect("closed 3000 token_revoked")
		bob.expect("closed 3000 token_expired")
	})
}

func TestWorkersNeedARule(t *testing.T) {
	var node *holdfast.Node
	worker := func(config *holdfast.Config) {
		config.HTTP.Route = func(*http.Request) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				subject, err := actor.Invoke[string](r.Context(), node.Object("Inbox", "shared"), "whoami", struct{}{})
				fmt.Fprint(w, subject, " ", err)
			})
		}
	}
	inAuthBubble(t, oneNode, worker, func(t *testing.T, c *authCluster) {
		node = c.Node("a").Running()
		c.expect("a", c.user("alice"), "GET /api", "forbidden")
		if err := os.WriteFile(c.rulesFile, []byte(`{"rules": [{"worker": "*"}]}`), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		c.expect("a", "", "GET /api", "unauthenticated")
		c.expect("a", c.user("alice"), "GET /api", "alice <nil>")
	})
}
