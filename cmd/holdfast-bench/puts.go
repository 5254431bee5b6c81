package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// putValueBytes approximates the size of the value that an increment stores.
const putValueBytes = 16

// etcdLoad is a closed-loop load of puts.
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
	cpu      time.Duration // used by the load generator
}

// put runs etcd's load generator once.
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
