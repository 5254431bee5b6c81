package main

import (
	"crypto/x509"
	"os"
	"os/exec"
	"testing"
)

// The container image has no certificate store, so HTTPS depends on the roots in the binary.
func TestCARootsWithoutSystemStore(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a process")
	}
	if os.Getenv("SSL_CERT_FILE") != os.DevNull {
		// Go loads the CA roots once per process, so start a child process that cannot see the system's
		// certificate store.
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), "SSL_CERT_FILE="+os.DevNull, "SSL_CERT_DIR="+t.TempDir())
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		t.Fatal(err)
	}
	if roots.Equal(x509.NewCertPool()) {
		t.Error("the program trusts no CA")
	}
}
