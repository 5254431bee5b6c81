package cmd

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckSecrets(t *testing.T) {
	for mode, want := range map[os.FileMode]struct{ failure, warning string }{
		0o600: {}, 0o440: {}, 0o640: {},
		0o644: {warning: "world-readable"},
		0o666: {failure: "world-writable"},
		0o602: {failure: "world-writable"},
	} {
		path := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(path, []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		for _, c := range []*serveConfig{{clusterKeyFile: path}, {adminTokenFile: path}, {peerKey: path}} {
			var log bytes.Buffer
			err := checkSecretPermissions(c, slog.New(slog.NewTextHandler(&log, nil)))
			if (err != nil) != (want.failure != "") || err != nil && !strings.Contains(err.Error(), want.failure) {
				t.Errorf("mode %v: %v, want %q", mode, err, want.failure)
			}
			if got := log.String(); (got != "") != (want.warning != "") || !strings.Contains(got, want.warning) {
				t.Errorf("mode %v: log %q, want %q", mode, got, want.warning)
			}
		}
	}
}
