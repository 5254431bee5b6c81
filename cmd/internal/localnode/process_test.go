package localnode

import (
	"errors"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestProcessThatIgnoresSIGTERMIsKilled(t *testing.T) {
	p, banner, err := Serve(exec.Command("sh", "-c", `trap '' TERM; printf '  clients  http://a\n  try  b\nmore\n'; exec sleep 60`))
	if err != nil || banner.URL != "http://a" {
		t.Fatalf("Serve = %+v, %v, want the URL of the banner", banner, err)
	}
	if err := errors.Join(p.Signal(syscall.SIGTERM), p.KillAfter(time.Millisecond)); !errors.Is(err, ErrKilled) || p.Running() {
		t.Errorf("stopping = %v, running: %t, want ErrKilled", err, p.Running())
	}
}

func TestServeReportsEarlyExit(t *testing.T) {
	if p, _, err := Serve(exec.Command("sh", "-c", "exit 3")); err == nil || p.Cmd.ProcessState.ExitCode() != 3 {
		t.Errorf("Serve = %v, want an error and the exit code 3", err)
	}
}
