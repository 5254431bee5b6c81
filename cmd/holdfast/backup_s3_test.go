package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	"github.com/holdfast-dev/holdfast/internal/backup/blob"
)

var weed = flag.String("weed", "", "path of SeaweedFS, for TestBackupToS3")

// startS3 starts SeaweedFS on its own loopback address, and returns it with a location in a new bucket.
func startS3(t *testing.T) (server *exec.Cmd, location string) {
	t.Helper()
	if *weed == "" {
		t.Skip("needs SeaweedFS; run make backup-s3")
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "holdfast") // SeaweedFS then requires these credentials too
	t.Setenv("AWS_SECRET_ACCESS_KEY", "only-for-tests")
	host, dir, log := fmt.Sprintf("127.%d.%d.1", 1+rand.IntN(254), rand.IntN(255)), t.TempDir(), new(safeBuffer)
	server = exec.Command(*weed, "-logtostderr", "server", "-s3", "-dir", dir, "-ip", host, "-ip.bind", host, "-s3.ip.bind", host,
		"-master.telemetry=false", "-master.volumeSizeLimitMB=64", "-volume.max=32")
	server.Dir, server.Stdout, server.Stderr = dir, log, log
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Process.Kill(); server.Wait() })
	location = "s3://backups/test?endpoint=http://" + host + ":8333"
	files, err := blob.Open(location)
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	log.await(t, "Start Seaweed S3 API Server")
	await(t, "the bucket", func() error {
		create := exec.CommandContext(t.Context(), *weed, "shell", "-master", host+":9333")
		create.Stdin = strings.NewReader("s3.bucket.create -name backups\n")
		return errors.Join(create.Run(), files.Put(t.Context(), "probe", []byte("x")))
	})
	return server, location
}

// Three nodes back up to a real S3 server, which hangs for a while. They are then killed, and a new
// cluster starts with every write.
func TestBackupToS3(t *testing.T) {
	server, location := startS3(t)
	must := func(args ...string) string {
		t.Helper()
		code, out, errs := command(t, nil, args...)
		if code != 0 {
			t.Fatalf("%q exits with %d: %s", args, code, errs)
		}
		return out
	}
	identity := filepath.Join(t.TempDir(), "backup.key")
	recipient := strings.TrimSpace(must("backup", "keygen", identity))
	c := startProcesses(t, 3, "--shards", "4", "--backup-to", location, "--backup-recipient", recipient, "--backup-rpo", "1s")
	client, count := newClient(t, nil), 0
	const objects = 20
	writeAll := func() {
		t.Helper()
		count++
		for i := range objects {
			post(t, client, fmt.Sprintf("%s/objects/Counter/%d/increment", c.url(i%3), i))
		}
	}
	awaitBackedUp := func() (at time.Time) {
		t.Helper()
		at = time.Now()
		await(t, "the continuous backup", func() error {
			var catalog archive.Catalog
			err := json.Unmarshal([]byte(must("backup", "list", location, "-o", "json")), &catalog)
			for _, b := range catalog.Backups {
				if b.Until.After(at) && len(catalog.Gaps) == 0 {
					return nil
				}
			}
			return errors.Join(err, fmt.Errorf("the catalog is %+v", catalog))
		})
		return at
	}
	awaitBackedUp()
	writeAll()
	beforeOutage := awaitBackedUp()

	server.Process.Signal(syscall.SIGSTOP)
	await(t, "the status to show the outage", func() error {
		writeAll() // fails the test if a write does
		if until := restorableUntil(t, c.nodes[0]); time.Since(until) < 5*time.Second {
			return fmt.Errorf("the backup is restorable until %v", until)
		}
		return nil
	})
	server.Process.Signal(syscall.SIGCONT)
	awaitBackedUp()

	// The location is emptied under the running cluster, after the steps that need its history.
	emptyAndAwaitRepair := func() {
		t.Helper()
		files, err := blob.Open(location)
		if err != nil {
			t.Fatal(err)
		}
		defer files.Close()
		for dirs := []string{""}; len(dirs) > 0; dirs = dirs[1:] {
			names, listErr := files.List(t.Context(), dirs[0], "")
			for _, name := range names {
				if name = dirs[0] + name; strings.HasSuffix(name, "/") {
					dirs = append(dirs, name)
				} else {
					err = errors.Join(err, files.Delete(t.Context(), name))
				}
			}
			if err = errors.Join(err, listErr); err != nil {
				t.Fatal(err)
			}
		}
		emptied := time.Now()
		await(t, "a new backup", func() error {
			if until := restorableUntil(t, c.nodes[0]); until.Before(emptied) {
				return fmt.Errorf("the backup is restorable until %v", until)
			}
			if code, _, errs := command(t, nil, "backup", "verify", location); code != 0 {
				return errors.New(errs)
			}
			return nil
		})
	}
	admin := "--admin=" + c.nodes[1].adminURL
	must("restore", "object", location, "Counter", "0", admin, "--identity-file", identity, "--replace",
		"--at", beforeOutage.Format(time.RFC3339Nano))
	manual := strings.Replace(location, "/test?", "/manual?", 1)
	must("backup", "create", manual, admin)
	awaitBackedUp()
	emptyAndAwaitRepair()
	for _, node := range c.nodes {
		node.kill(t)
	}
	must("backup", "verify", manual)
	must("backup", "verify", location, "--identity-file", identity)
	restored := startProcesses(t, 3, "--shards", "8", "--restore-from", location, "--restore-identity-file", identity)
	for i := range objects {
		want := count
		if i == 0 {
			want = 1
		}
		if got := get(t, client, fmt.Sprintf("%s/objects/Counter/%d/get", restored.url(i%3), i)); !strings.Contains(got, fmt.Sprint(":", want, "}")) {
			t.Errorf("restored counter %d = %s, want %d", i, got, want)
		}
	}

	if code, _, errs := command(t, nil, "backup", "list", strings.Replace(location, "backups", "missing", 1)); code == 0 {
		t.Errorf("listing a missing bucket succeeds: %s", errs)
	}
	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	if code, _, errs := command(t, nil, "backup", "list", location); code == 0 {
		t.Errorf("listing with wrong credentials succeeds: %s", errs)
	}
}
