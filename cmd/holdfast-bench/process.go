package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	stopTimeout  = time.Minute
	pollInterval = 50 * time.Millisecond
)

// process is a server. Only its addresses may be used concurrently with a restart.
type process struct {
	httpAddr  string           // HOST:PORT
	adminAddr string           // HOST:PORT, or "" if the server has no admin listener
	member    localnode.Member // of a node
	log       io.Writer        // of a node

	run       *localnode.Process
	earlier   time.Duration // CPU time before the last restart
	failovers int           // ownerships that ended without a handover before the last restart
}

// serverCommand returns a command that is killed when ctx ends.
func serverCommand(ctx context.Context, environment []string, path string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), environment...), os.Stderr
	return cmd
}

// start starts a node and waits until it serves clients.
func (p *process) start(ctx context.Context, environment []string, path string, args ...string) (err error) {
	cmd := serverCommand(ctx, environment, path, args...)
	cmd.Stderr = p.log
	p.run, _, err = localnode.Serve(cmd)
	return err
}

// restart stops a node gracefully, unless it has been killed, and starts it with its existing data.
func (p *process) restart(ctx context.Context) error {
	if p.run.Running() {
		if err := p.stop(ctx); err != nil {
			return fmt.Errorf("stop %s: %w", p.run, err)
		}
	}
	cmd := p.run.Cmd
	p.earlier += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return p.start(ctx, cmd.Env, cmd.Path, cmd.Args[1:]...)
}

func (p *process) stop(ctx context.Context) error {
	if err := p.run.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	failovers := 0
	for p.run.Running() {
		if metrics, err := p.scrape(ctx); err == nil { // fails once the admin listener has closed
			failovers = int(metrics[metricEnded] - metrics[metricHandedOver])
		}
		if !retry.Sleep(ctx, pollInterval) {
			return context.Cause(ctx)
		}
	}
	p.failovers += failovers
	return p.run.Wait()
}

// scrape returns the node's metrics. A metric with labels appears by series, and under its name as their sum.
func (p *process) scrape(ctx context.Context) (map[string]float64, error) {
	text, err := loadclient.Fetch(ctx, http.MethodGet, "http://"+p.adminAddr+"/metrics", "", operationTimeout)
	if err != nil {
		return nil, err
	}
	metrics := map[string]float64{}
	for line := range strings.Lines(string(text)) {
		end := strings.LastIndexByte(line, ' ')
		if end < 0 || strings.HasPrefix(line, "#") {
			continue
		}
		value, err := strconv.ParseFloat(strings.TrimSpace(line[end:]), 64)
		if err != nil {
			return nil, fmt.Errorf("metric %q: %w", line, err)
		}
		metrics[line[:end]] = value
		if name, _, labeled := strings.Cut(line[:end], "{"); labeled {
			metrics[name] += value
		}
	}
	return metrics, nil
}
