package main

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/javascript"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/objects"
)

var archiveName = flag.String("archive-datadirs", "", "name under which TestWriteDataDirectories archives data directories of this build")

const (
	archiveDir = "testdata/datadirs"
	// An archive holds these two files, and a data directory for each node.
	manifestFile   = "manifest.json"
	archiveKeyFile = "cluster.key"

	archiveAlarmDelay = 10 * time.Minute
)

// archiveManifest describes the data directories in an archive.
type archiveManifest struct {
	Version   string
	Started   time.Time // precedes all writes
	Nodes     []string
	Exchanges []recordedExchange
}

// recordedExchange is a request and the response that the archived version gave to it. The request
// is a read or has an idempotency key, so repeating it must give the same response.
type recordedExchange struct {
	Method, Path, Body, IdempotencyKey string
	Admin                              bool
	Response                           string
}

const notesQuery = "/api/v1/object/sql/query?class=notes/Notes&name=second"

func (e recordedExchange) send(t *testing.T, client *http.Client, url, adminURL string) string {
	t.Helper()
	response, err := e.try(t, client, url, adminURL)
	if err != nil {
		t.Fatal(err)
	}
	return string(response)
}

func (e recordedExchange) try(t *testing.T, client *http.Client, url, adminURL string) ([]byte, error) {
	t.Helper()
	if e.Admin {
		url = adminURL
	}
	request, err := http.NewRequestWithContext(t.Context(), e.Method, url+e.Path, strings.NewReader(e.Body))
	if err != nil {
		t.Fatal(err)
	}
	request.Host = "localhost"
	if e.IdempotencyKey != "" {
		request.Header.Set("Idempotency-Key", e.IdempotencyKey)
	}
	return tryRequest(client, request)
}

// The archived data directories open with all their data, and accept further writes. The nodes run in
// virtual time, shortly after the archive was written, so that nothing has expired. If this test fails
// after a deliberate change, see "Data formats" in CONTRIBUTING.md.
func TestOldDataDirectories(t *testing.T) {
	archives, err := filepath.Glob(archiveDir + "/*.zip")
	if err != nil || len(archives) == 0 {
		t.Fatalf("archives in %s = %v, %v", archiveDir, archives, err)
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			t.Parallel()
			dir, manifest := extractArchive(t, archive)
			clustersim.Bubble(t, func(t *testing.T) {
				time.Sleep(time.Until(manifest.Started.Add(archiveAlarmDelay - time.Minute)))
				c := openDataDirectories(t, dir, manifest.Nodes)
				checkArchivedData(t, c, manifest)
			})
		})
	}
}

func checkArchivedData(t *testing.T, c *clustersim.Cluster, manifest archiveManifest) {
	t.Helper()
	client, url := c.Client(), c.Node(manifest.Nodes[0]).URL()
	timeDependent := regexp.MustCompile(`"remainingTtl":\d+`)
	for _, name := range manifest.Nodes {
		for _, e := range manifest.Exchanges {
			got := e.send(t, client, c.Node(name).URL(), c.Node(name).AdminURL())
			if timeDependent.ReplaceAllString(got, "") != timeDependent.ReplaceAllString(e.Response, "") {
				t.Errorf("%s: %s %s = %s, want %s", name, e.Method, e.Path, got, e.Response)
			}
		}
	}
	if got, want := post(t, client, url+"/objects/Counter/clicks/increment"), `{"value":3}`; got != want {
		t.Errorf("increment = %s, want %s", got, want)
	}
	time.Sleep(2 * time.Minute)
	if got := post(t, client, url+"/first/dump"); !strings.Contains(got, `{"id":3,"text":"written by the alarm"`) {
		t.Errorf("the alarm did not add a row: %s", got)
	}
}

func extractArchive(t *testing.T, path string) (dir string, manifest archiveManifest) {
	t.Helper()
	archive, err := zip.OpenReader(path)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	dir = t.TempDir()
	if err := os.CopyFS(dir, archive); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(filepath.Join(dir, manifestFile))
	if err == nil {
		err = json.Unmarshal(data, &manifest)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir, manifest
}

// openDataDirectories starts the named nodes on the real disk and a simulated network. A single node
// runs standalone.
func openDataDirectories(t *testing.T, dir string, names []string) *clustersim.Cluster {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	keyFile := filepath.Join(dir, archiveKeyFile)
	secret, err := os.ReadFile(keyFile)
	check(err)
	scripts := make(map[string]cmd.RunningExtension)
	c := clustersim.New(t, 0, func(node string, config *holdfast.Config) {
		extras := internalnode.ExtrasOf(&config.Internal)
		config.Dir, extras.FS, extras.Control = filepath.Join(dir, node), nil, nil
		config.Classes = objects.Classes()
		config.Log = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
		extension := javascript.Extend(cmd.Program{}, cmd.IOStreams{})
		if len(names) == 1 {
			check(config.Platform.PeerListener.Close())
			check(internalnode.ExtrasOf(&config.Internal).Gossip.Shutdown())
			config.Cluster, config.Platform.PeerListener, internalnode.ExtrasOf(&config.Internal).Gossip = nil, nil, nil
			var flags pflag.FlagSet
			extension.AddFlags(&flags)
			check(flags.Set("secrets-key-file", keyFile))
		} else {
			config.Cluster.Insecure = false
			config.Cluster.Key, err = holdfast.NewKey(secret)
			check(err)
		}
		scripts[node], err = extension.Configure(config)
		check(err)
		t.Cleanup(scripts[node].Close)
	})
	t.Cleanup(c.Close)
	check(c.Form(names...))
	attached := make(chan error)
	for _, name := range names { // together, because each node waits for the bundle on another
		go func() { attached <- scripts[name].Attach(t.Context(), c.Node(name).Running()) }()
	}
	for range names {
		check(<-attached)
	}
	return c
}

// TestWriteDataDirectories writes the archives of this build. See "Data formats" in CONTRIBUTING.md.
func TestWriteDataDirectories(t *testing.T) {
	if *archiveName == "" {
		t.Skip("needs -archive-datadirs")
	}
	writeArchive(t, "standalone", 1)
	writeArchive(t, "cluster", 3)
}

// writeArchive writes to the nodes before and after a graceful restart, and then kills them. The
// archive thus has data in the state store, and data that must be recovered from the log.
func writeArchive(t *testing.T, kind string, nodes int) {
	t.Helper()
	shards := fmt.Sprint("--shards=", clustersim.Shards)
	c := prepareProcesses(t, nodes, shards)
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	keyFile := filepath.Join(dir, archiveKeyFile)
	if err := os.WriteFile(keyFile, bytes.Repeat([]byte("k"), 32), 0o600); err != nil {
		t.Fatal(err)
	}
	manifest := archiveManifest{Version: *archiveName, Started: time.Now()}
	for i := range nodes {
		name := fmt.Sprint("node-", i+1)
		manifest.Nodes = append(manifest.Nodes, name)
		c.args[i] = append(c.args[i], "--data", filepath.Join(dir, name), "--cluster-key-file", keyFile)
	}
	start := func() { c.startAll(t) }
	if nodes == 1 {
		c.args[0] = append(standaloneFlags(filepath.Join(dir, "node-1")), "--name=node-1", shards, "--secrets-key-file", keyFile)
		start = func() { c.start(t, 0) }
	}
	client := newClient(t, nil)
	send := func(e recordedExchange) string { return e.send(t, client, c.nodes[0].url, c.nodes[0].adminURL) }
	record := func(e recordedExchange) {
		e.Response = send(e)
		manifest.Exchanges = append(manifest.Exchanges, e)
	}
	admin := func(stdin string, args ...string) {
		command := exec.Command(program, append(args, "--admin", strings.TrimPrefix(c.nodes[0].adminURL, "http://"))...)
		command.Stdin = strings.NewReader(stdin)
		if out, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}

	for round, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		if start(); t.Failed() {
			t.FailNow()
		}
		if round == 0 {
			admin("", "deploy", archiveDir+"/project")
			admin("not a real secret", "secret", "put", "TOKEN")
		}
		for i, write := range [][2]string{
			{"Counter/clicks/increment", ""},
			{"ChatRoom/lobby/messages", `{"username":"ada","text":"hello %d"}`},
			{"CoordinationService/jobs/lock", `{"key":"k%d","ownerId":"ada","ttl":3600000,"fencing":true}`},
			{"DocumentEditor/draft/operations", `{"type":"insert","position":0,"content":"é ","version":%d}`},
			{"EventStore/orders/events", `{"eventType":"UserCreated","data":{"userId":"u%d"}}`},
			{"EventStore/orders/snapshot", `{"projectionName":"user_summary"}`},
		} {
			body := strings.ReplaceAll(write[1], "%d", fmt.Sprint(round))
			record(recordedExchange{Method: "POST", Path: "/objects/" + write[0], Body: body, IdempotencyKey: fmt.Sprint("key-", round, "-", i)})
		}
		for _, name := range []string{"first", "second"} {
			send(recordedExchange{Method: "POST", Path: "/" + name + "/add", Body: fmt.Sprint("note ", round)})
		}
		if round == 1 {
			send(recordedExchange{Method: "POST", Path: "/first/remind", Body: fmt.Sprint(archiveAlarmDelay.Milliseconds())})
			for _, path := range []string{
				"/", "/first/dump", "/second/dump", "/objects/Counter/clicks/get", "/objects/ChatRoom/lobby/messages",
				"/objects/CoordinationService/jobs/locks", "/objects/DocumentEditor/draft/document",
				"/objects/EventStore/orders/events", "/objects/EventStore/orders/projection/user_summary",
			} {
				record(recordedExchange{Method: "GET", Path: path})
			}
			record(recordedExchange{Method: "POST", Path: notesQuery, Body: "SELECT id, text FROM notes", Admin: true})
		}
		for _, node := range c.nodes {
			node.stop(t, signal)
		}
	}
	saveArchive(t, filepath.Join(archiveDir, manifest.Version+"-"+kind+".zip"), dir, manifest)
}

func saveArchive(t *testing.T, path, dir string, manifest archiveManifest) {
	t.Helper()
	data, err := json.MarshalIndent(manifest, "", "\t")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, manifestFile), data, 0o600); err != nil {
		t.Fatal(err)
	}
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	if err := w.AddFS(os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, archive.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}
