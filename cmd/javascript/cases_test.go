package javascript

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"testing"
)

// casesProject has cases for WebSockets and RPC, with their expected results.
const casesProject = "testdata/cases"

// checkCases runs each case in a Worker and in an object.
func checkCases(t *testing.T, address string) {
	t.Helper()
	var names []string
	if list := get(t, address); json.Unmarshal([]byte(list), &names) != nil || len(names) == 0 {
		t.Fatalf("the list of cases is %s", list)
	}
	for _, name := range names {
		for _, place := range []string{"worker", "object"} {
			var result struct{ Got, Want string }
			response := get(t, address+"/"+place+"?name="+url.QueryEscape(name))
			if err := json.Unmarshal([]byte(response), &result); err != nil || result.Want == "" {
				t.Errorf("%s, in the %s: the response is %s", name, place, response)
			} else if result.Got != result.Want {
				t.Errorf("%s, in the %s:\n got %s\nwant %s", name, place, result.Got, result.Want)
			}
		}
	}
}

func TestCasesUnderDev(t *testing.T) {
	if testing.Short() {
		t.Skip("takes over a second")
	}
	dir := t.TempDir() // dev writes to the project's directory
	if err := os.CopyFS(dir, os.DirFS(casesProject)); err != nil {
		t.Fatal(err)
	}
	address, output := startDev(t, dir)
	expectLine(t, output, "cases runs")
	checkCases(t, address)
}

// Most objects are on another node than the Worker. A node cannot fetch from itself, so the cases
// connect to a proxy in front of the node.
func TestCasesOnCluster(t *testing.T) {
	c := startCluster(t, 3, "--js-fetch-allow", "127.0.0.1/32")
	c.must("deploy", casesProject)
	for i := range 3 {
		awaitPrefix(t, c.url(i), "[")
	}
	node, err := url.Parse(c.url(0))
	if err != nil {
		t.Fatal(err)
	}
	forward := httputil.NewSingleHostReverseProxy(node)
	transport := new(http.Transport)
	defer transport.CloseIdleConnections()
	forward.Transport = transport
	proxy := httptest.NewServer(forward)
	defer proxy.Close()
	checkCases(t, proxy.URL)
}

// TestCasesOnWorkerd checks that the expected results are those of workerd.
func TestCasesOnWorkerd(t *testing.T) {
	if *workerdFlag == "" {
		t.Skip("needs -workerd; run make cases-workerd")
	}
	checkCases(t, startWorkerd(t, "--directory-path=disk="+t.TempDir(), casesProject+"/workerd.capnp"))
}

// startWorkerd runs `workerd serve` until the test ends, and returns its URL.
func startWorkerd(t *testing.T, args ...string) string {
	t.Helper()
	workerd := exec.CommandContext(t.Context(), *workerdFlag, append([]string{"serve", "--control-fd=1"}, args...)...)
	workerd.Stderr = t.Output()
	control, err := workerd.StdoutPipe()
	if err == nil {
		err = workerd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = workerd.Wait() }) // the end of the test's context kills it
	var listening struct{ Port int }
	if err := json.NewDecoder(control).Decode(&listening); err != nil {
		t.Fatalf("workerd did not report its port: %v", err)
	}
	return fmt.Sprint("http://127.0.0.1:", listening.Port)
}
