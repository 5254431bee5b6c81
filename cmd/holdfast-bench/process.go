package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

// A server prints its addresses at startup, on lines that begin with these words.
const (
	clientsLine = "clients"
	adminLine   = "admin"
)

const startTimeout = 30 * time.Second

type process struct {
	cmd       *exec.Cmd
	httpAddr  string // HOST:PORT
	adminAddr string // HOST:PORT, or "" if the server has no admin listener
}

// launch starts a command and returns a scanner of its standard output.
func launch(ctx context.Context, environment []string, path string, args ...string) (*process, *bufio.Scanner, error) {
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env = append(os.Environ(), environment...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = startTimeout
	cmd.Stderr = os.Stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, nil, err
	}
	return &process{cmd: cmd}, bufio.NewScanner(stdout), nil
}

// start starts a server and waits until it has printed its addresses.
func start(ctx context.Context, environment []string, path string, args ...string) (*process, error) {
	p, lines, err := launch(ctx, environment, path, args...)
	if err != nil {
		return nil, err
	}
	for p.httpAddr == "" && lines.Scan() {
		fields := strings.Fields(lines.Text())
		if len(fields) != 2 {
			continue
		}
		switch address := strings.TrimPrefix(fields[1], "http://"); fields[0] {
		case adminLine:
			p.adminAddr = address
		case clientsLine:
			p.httpAddr = address
		}
	}
	if p.httpAddr == "" {
		return nil, fmt.Errorf("%s exited without printing its address: %w", filepath.Base(path), p.cmd.Wait())
	}
	return p, nil
}

// startHoldfast runs a node with its data in a new directory below dir.
func startHoldfast(ctx context.Context, o options, dir string, flags ...string) (*process, error) {
	return startHoldfastEnv(ctx, nil, o, dir, flags...)
}

func startHoldfastEnv(ctx context.Context, environment []string, o options, dir string, flags ...string) (*process, error) {
	data, err := os.MkdirTemp(dir, "data-")
	if err != nil {
		return nil, err
	}
	return start(ctx, environment, o.holdfast, append(nodeFlags(data), flags...)...)
}

// nodeFlags returns the flags that all measured nodes share.
func nodeFlags(data string) []string {
	return []string{"--http", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--data", data, "--log-level", "warn"}
}

// startSelf re-executes this program as the baseline server for the given role.
func startSelf(ctx context.Context, role string) (*process, error) {
	path, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return start(ctx, nil, path, role)
}

func (p *process) stop() error {
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return fmt.Errorf("stop %s: %w", filepath.Base(p.cmd.Path), err)
	}
	if err := p.cmd.Wait(); err != nil {
		return fmt.Errorf("stop %s: %w", filepath.Base(p.cmd.Path), err)
	}
	return nil
}

// kill ends the process, unless it has been ended before.
func (p *process) kill() error {
	if p.cmd.ProcessState != nil {
		return nil
	}
	if err := p.cmd.Process.Kill(); err != nil {
		return fmt.Errorf("kill %s: %w", filepath.Base(p.cmd.Path), err)
	}
	if err := p.cmd.Wait(); err != nil && p.cmd.ProcessState == nil {
		return fmt.Errorf("kill %s: %w", filepath.Base(p.cmd.Path), err)
	}
	return nil
}

// get returns the body of a response from the admin listener.
func (p *process) get(ctx context.Context, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.adminAddr+path, nil)
	if err != nil {
		return nil, err
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s", path, response.Status)
	}
	return io.ReadAll(response.Body)
}

// scrape returns the node's metrics. The series of a metric with labels are added up.
func (p *process) scrape(ctx context.Context) (map[string]float64, error) {
	text, err := p.get(ctx, "/metrics")
	if err != nil {
		return nil, err
	}
	metrics := map[string]float64{}
	for line := range strings.Lines(string(text)) {
		end := strings.IndexAny(line, "{ ")
		if end < 0 || strings.HasPrefix(line, "#") {
			continue
		}
		value, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' ')+1:]), 64)
		if err != nil {
			return nil, fmt.Errorf("metric %q: %w", line, err)
		}
		metrics[line[:end]] += value
	}
	return metrics, nil
}

type resourceUsage struct {
	cpu           time.Duration
	residentBytes int64
}

// usageOf returns the total CPU time and current resident memory of processes. It needs Linux.
func usageOf(pids ...int) (resourceUsage, error) {
	var sum resourceUsage
	for _, pid := range pids {
		process, err := procfs.NewProc(pid)
		if err != nil {
			return resourceUsage{}, err
		}
		stat, statErr := process.Stat()
		status, err := process.NewStatus()
		if err := errors.Join(statErr, err); err != nil {
			return resourceUsage{}, err
		}
		sum.cpu += time.Duration(stat.CPUTime() * float64(time.Second))
		sum.residentBytes += int64(status.VmRSS)
	}
	return sum, nil
}

// ownCPU returns the CPU time used by this process, which generates the load.
func ownCPU() (time.Duration, error) {
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
		return 0, fmt.Errorf("own cpu time: %w", err)
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano()), nil
}
