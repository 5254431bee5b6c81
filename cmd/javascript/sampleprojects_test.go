package javascript

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gorilla/websocket"
)

// startProgram runs a project from testdata/programs and returns its URL.
func startProgram(t *testing.T, name string) string {
	t.Helper()
	// Run a copy of the project, so that dev writes nothing to the source tree.
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, name), os.DirFS("testdata/programs/"+name)); err != nil {
		t.Fatal(err)
	}
	linkPackages(t, dir)
	address, output := startDev(t, filepath.Join(dir, name))
	expectLine(t, output, name+" runs")
	return address
}

// linkPackages makes the npm packages of testdata/programs available to projects in dir. It skips
// the test if they are not installed.
func linkPackages(t *testing.T, dir string) {
	t.Helper()
	packages, err := filepath.Abs("testdata/programs/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(packages); err != nil || testing.Short() {
		t.Skip("needs npm packages: run make test-all")
	}
	if err := os.Symlink(packages, filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
}

func expectResponse(t *testing.T, method, url, body, want string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Close = true
	resp, err := new(http.Client).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var got strings.Builder
	if _, err := io.Copy(&got, resp.Body); err != nil || strings.TrimSpace(got.String()) != want {
		t.Errorf("%s %s = %d %q, %v, want %q", method, url, resp.StatusCode, got.String(), err, want)
	}
}

// dial opens a WebSocket and expects the given first messages.
func dial(t *testing.T, url string, first ...string) *websocket.Conn {
	t.Helper()
	socket, resp, err := websocket.DefaultDialer.DialContext(t.Context(), strings.Replace(url, "http", "ws", 1), nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	t.Cleanup(func() { socket.Close() })
	expectMessages(t, socket, first...)
	return socket
}

func expectMessages(t *testing.T, socket *websocket.Conn, want ...string) {
	t.Helper()
	for _, want := range want {
		if _, got, err := socket.ReadMessage(); err != nil || string(got) != want {
			t.Fatalf("the socket received %q, %v, want %q", got, err, want)
		}
	}
}

func sendMessage(t *testing.T, socket *websocket.Conn, text string) {
	t.Helper()
	if err := socket.WriteMessage(websocket.TextMessage, []byte(text)); err != nil {
		t.Fatal(err)
	}
}

func TestBoard(t *testing.T) {
	address := startProgram(t, "board")
	expectResponse(t, "GET", address, "", "<!doctype html>\n<title>Board</title>")
	expectResponse(t, "POST", address+"/boards/x", `{"text":""}`, `{"error":"text"}`)
	if note := get(t, address+"/boards/x"); note != "[]" {
		t.Errorf("a new board has %s", note)
	}
	r, err := http.Post(address+"/boards/x", "application/json", strings.NewReader(`{"text":"milk"}`))
	if err != nil || r.StatusCode != http.StatusCreated {
		t.Fatalf("a note = %v, %v", r, err)
	}
	r.Body.Close()
	expectResponse(t, "GET", address+"/boards/x", "", `["milk true"]`)
	expectResponse(t, "DELETE", address+"/boards/x/nothing", "", "false")
}

func TestParty(t *testing.T) {
	address := startProgram(t, "party")
	ada := dial(t, address+"/parties/room/blue?who=ada", "[]")
	bob := dial(t, address+"/parties/room/blue?who=bob", "[]")
	sendMessage(t, ada, "hello")
	expectMessages(t, bob, "ada: hello")
	sendMessage(t, bob, "bye")
	expectMessages(t, ada, "bob: bye")
	dial(t, address+"/parties/room/blue", `["ada: hello","bob: bye"]`)
	echo := dial(t, address+"/parties/echo/deep")
	sendMessage(t, echo, "hello")
	expectMessages(t, echo, "deep hello")
	expectResponse(t, "GET", address+"/other", "", "not here")
}

func TestShelf(t *testing.T) {
	address := startProgram(t, "shelf")
	expectResponse(t, "PUT", address+"/shelf/sea/Moby%20Dick", "", `["Moby Dick"]`)
	expectResponse(t, "PUT", address+"/shelf/sea/Typee", "", `["Moby Dick","Typee"]`)
	expectResponse(t, "GET", address+"/shelf/sea/", "", `["Moby Dick","Typee"]`)
	expectResponse(t, "GET", address+"/elsewhere", "", `{"status":404,"error":"Not Found"}`)
}

func TestChat(t *testing.T) {
	address := startProgram(t, "chat")
	expectResponse(t, "GET", address, "", "<!doctype html>\n<title>Chat</title>")
	ada, bob := dial(t, address+"/room"), dial(t, address+"/room")
	for _, text := range []string{"one", "two", "three"} {
		sendMessage(t, ada, text)
		expectMessages(t, bob, text)
	}
	sendMessage(t, bob, "four")
	expectMessages(t, bob, "slow down")
}
