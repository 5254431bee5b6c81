package external

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
)

const (
	commandTimeout  = 2 * time.Minute
	outputTailBytes = 400 // output included in an error
)

// run runs a shell command in dir with additional environment variables. Background processes may
// outlive the command, but if ctx ends first, its whole process group is killed.
func run(ctx context.Context, dir, command string, environment []string) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	output, err := os.CreateTemp("", "holdfast-chaos-command-") // background processes would keep a pipe open
	if err != nil {
		return err
	}
	defer os.Remove(output.Name()) //nolint:errcheck // temporary file
	defer output.Close()           //nolint:errcheck // temporary file
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", command)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, output, output
	cmd.Env = append(os.Environ(), environment...)
	// A separate process group keeps Ctrl-C from interrupting an undo command.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	err = cmd.Run()
	switch {
	case err == nil:
		return nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		err = fmt.Errorf("timed out after %v", commandTimeout)
	case ctx.Err() != nil:
		err = ctx.Err()
	}
	words, readErr := os.ReadFile(output.Name())
	words = bytes.TrimSpace(words[max(0, len(words)-outputTailBytes):])
	return errors.Join(fmt.Errorf("%w: %s", err, words), readErr) // omit the command, which may contain secrets
}
