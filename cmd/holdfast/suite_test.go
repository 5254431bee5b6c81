package main

import (
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/objects/suite"
)

// The built-in classes pass the suite on the real binary.
func TestSuiteOnBinary(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	p := startProcess(t, dir)
	suite.Run(t, suite.Target{
		URL: func() string { return p.url },
		Restart: func() {
			if code := p.stop(t, syscall.SIGTERM); code != 0 {
				t.Errorf("exit code after SIGTERM = %d, want 0\n%s", code, p.stderr)
			}
			p = startProcess(t, dir)
		},
	})
	if code := p.stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code after SIGTERM = %d, want 0\n%s", code, p.stderr)
	}
}

// Each case runs on its own node in virtual time.
func TestSuiteInVirtualTime(t *testing.T) {
	t.Parallel()
	for _, c := range suite.Cases() {
		t.Run(c.Name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMemNode(t)
				m.start()
				c.Run(t, suite.Target{
					URL:     func() string { return m.url },
					Dial:    m.network.Dial,
					Elapse:  time.Sleep,
					Restart: m.restart,
				})
			})
		})
	}
}
