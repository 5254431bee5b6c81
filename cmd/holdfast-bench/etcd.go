package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// etcdTool is etcd's load generator. It is built in a temporary module, so that Holdfast does not
// depend on etcd.
const etcdTool = "go.etcd.io/etcd/v3/tools/benchmark@v3.6.8"

const members = 3

type etcdCluster struct {
	processCluster
	tool      string // path of the load generator
	endpoints []string
	rates     map[int]float64 // most recent puts per second, by number of clients
}

// startEtcd starts the members and waits until they are healthy.
func startEtcd(ctx context.Context, o options, dir string) (*etcdCluster, error) {
	path, err := exec.LookPath(o.etcd)
	if err != nil {
		return nil, fmt.Errorf("etcd: %w (on Debian: apt-get install etcd-server)", err)
	}
	if dir, err = os.MkdirTemp(dir, "etcd-"); err != nil {
		return nil, err
	}
	e := &etcdCluster{tool: o.etcdTool, rates: map[int]float64{}}
	if e.tool == "" {
		if e.tool, err = buildEtcdTool(ctx, dir); err != nil {
			return nil, err
		}
	}
	addresses, err := freeAddresses(ctx, 2*members)
	if err != nil {
		return nil, err
	}
	var initial []string
	for i, peer := range addresses[members:] {
		initial = append(initial, fmt.Sprintf("e%d=http://%s", i+1, peer))
	}
	e.endpoints = addresses[:members]
	for i, client := range e.endpoints {
		peer, name := addresses[members+i], fmt.Sprintf("e%d", i+1)
		member, _, err := launch(ctx, nil, path, "--name", name, "--data-dir", filepath.Join(dir, name),
			"--listen-client-urls", "http://"+client, "--advertise-client-urls", "http://"+client,
			"--listen-peer-urls", "http://"+peer, "--initial-advertise-peer-urls", "http://"+peer,
			"--initial-cluster", strings.Join(initial, ","), "--logger", "zap", "--log-level", "fatal")
		if err != nil {
			return nil, errors.Join(fmt.Errorf("etcd: %w", err), e.stop())
		}
		e.processCluster = append(e.processCluster, member)
	}
	if err := e.waitUp(ctx); err != nil {
		return nil, errors.Join(err, e.stop())
	}
	return e, nil
}

func buildEtcdTool(ctx context.Context, dir string) (string, error) {
	module := filepath.Join(dir, "etcd-tool")
	if err := os.Mkdir(module, 0o750); err != nil {
		return "", fmt.Errorf("build etcd's benchmark: %w", err)
	}
	path, _, _ := strings.Cut(etcdTool, "@")
	binary := filepath.Join(module, "benchmark")
	for _, args := range [][]string{
		{"mod", "init", "example.com/tool"},
		{"get", etcdTool},
		{"build", "-o", binary, path},
	} {
		cmd := exec.CommandContext(ctx, "go", args...)
		cmd.Dir = module
		if output, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("build etcd's benchmark: go %s: %w\n%s", args[0], err, output)
		}
	}
	return binary, nil
}

// waitUp waits until every etcd member has a leader. A member without a leader fails its health
// check with 503.
func (e *etcdCluster) waitUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for _, endpoint := range e.endpoints {
		for {
			_, err := loadclient.Fetch(ctx, http.MethodGet, "http://"+endpoint+"/health", "", startTimeout)
			if err == nil {
				break
			}
			if !retry.Sleep(ctx, scrapePause) {
				return fmt.Errorf("etcd: %s did not become healthy: %w", endpoint, err)
			}
		}
	}
	return nil
}

// putValueBytes approximates the size of the value that an increment stores.
const putValueBytes = 16

// etcdLoad configures a run of etcd's load generator, in which each client sends one put at a time.
type etcdLoad struct {
	endpoints []string
	conns     int // gRPC connections, which the clients share
	clients   int
	keys      int
	total     int // number of puts
}

// etcdResult is the report of etcd's load generator.
type etcdResult struct {
	rate     float64 // puts per second
	p50, p99 time.Duration
	cpu      time.Duration // CPU time used by the load generator
}

func (e *etcdCluster) put(ctx context.Context, p etcdLoad) (etcdResult, error) {
	args := []string{
		"--endpoints", strings.Join(p.endpoints, ","), "--precise",
		"--conns", strconv.Itoa(p.conns), "--clients", strconv.Itoa(p.clients),
	}
	args = append(args, "put", "--total", strconv.Itoa(p.total),
		"--key-space-size", strconv.Itoa(p.keys), "--val-size", strconv.Itoa(putValueBytes))
	cmd := exec.CommandContext(ctx, e.tool, args...)
	var progress bytes.Buffer
	cmd.Stderr = &progress
	report, err := cmd.Output()
	if err != nil {
		return etcdResult{}, fmt.Errorf("etcd's benchmark: %w\n%s", err, &progress)
	}
	o, err := parsePuts(report)
	o.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return o, err
}

// parsePuts parses the load generator's report. It returns an error if any put failed.
func parsePuts(report []byte) (o etcdResult, err error) {
	lines := bufio.NewScanner(bytes.NewReader(report))
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		switch {
		case len(fields) == 2 && fields[0] == "Requests/sec:":
			o.rate, err = strconv.ParseFloat(fields[1], 64)
		case len(fields) == 4 && fields[0] == "50%":
			o.p50, err = seconds(fields[2])
		case len(fields) == 4 && fields[0] == "99%":
			o.p99, err = seconds(fields[2])
		case len(fields) > 0 && fields[0] == "Error":
			err = fmt.Errorf("puts failed:\n%s", report)
		}
		if err != nil {
			return etcdResult{}, fmt.Errorf("etcd's benchmark: %w", err)
		}
	}
	if o.rate <= 0 || o.p50 <= 0 || o.p99 <= 0 {
		return etcdResult{}, fmt.Errorf("etcd's benchmark: no figures in its report:\n%s", report)
	}
	return o, nil
}

func seconds(text string) (time.Duration, error) {
	s, err := strconv.ParseFloat(text, 64)
	return time.Duration(s * float64(time.Second)), err
}
