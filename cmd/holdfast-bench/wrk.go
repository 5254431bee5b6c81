package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"
)

// wrkScript makes wrk increment the same counters as the built-in generator. Times are in
// microseconds.
const wrkScript = `
local requests, n = {}, 0
function init(args)
  for i = 0, %d - 1 do
    requests[i + 1] = wrk.format("POST", "/objects/Counter/many-" .. i .. "/increment", {["Content-Length"] = "0"})
  end
  n = tonumber(args[1])
end
function request()
  n = n %% #requests + 1
  return requests[n]
end
function done(summary, latency)
  local e = summary.errors
  print("RESULT", summary.requests - e.status, e.status + e.connect + e.read + e.write + e.timeout,
    summary.duration, latency:percentile(50), latency:percentile(99))
end
`

// crossCheck repeats the loads of the row "connections" with wrk, to show whether the built-in
// generator limits the rate.
func (s *clusterSuite) crossCheck(ctx context.Context) error {
	if _, err := exec.LookPath("wrk"); err != nil {
		s.report.note("There is no cross-check with wrk: %v.", err)
		return nil
	}
	_, err := s.alternate(ctx, 1, setting{viaWrk, 255}, setting{viaWrk, 4095})
	return err
}

// wrk measures one round with one wrk process per node. Its latencies are those of the slowest node,
// and it has no warm-up.
func (s *clusterSuite) wrk(ctx context.Context, clients int) (sample, error) {
	script := filepath.Join(s.data, "increments.lua")
	if err := os.WriteFile(script, fmt.Appendf(nil, wrkScript, manyObjects), 0o600); err != nil {
		return sample{}, err
	}
	length := fmt.Sprintf("%ds", max(1, (s.cluster.warmUp+s.slice)/time.Second))
	meter := startMeter(s.nodes)
	var commands [members]*exec.Cmd
	var outputs [members][]byte
	err := forEach(ctx, members, func(i int) (err error) {
		commands[i] = exec.CommandContext(ctx, "wrk", "-t1", "-c", strconv.Itoa(clients/members), "-d", length, "--timeout", "10s",
			"-s", script, "http://"+s.nodes[i].httpAddr, "--", strconv.Itoa(i*manyObjects/members))
		outputs[i], err = commands[i].Output()
		return err
	})
	if err != nil {
		return sample{}, fmt.Errorf("wrk: %w", err)
	}
	one, writes := sample{cause: "an error that wrk counted"}, 0
	for i, output := range outputs {
		var succeeded, failed int
		var took, p50, p99 int64
		_, result, _ := bytes.Cut(output, []byte("RESULT"))
		if _, err := fmt.Sscan(string(result), &succeeded, &failed, &took, &p50, &p99); err != nil {
			return sample{}, fmt.Errorf("wrk: %w, in its report:\n%s", err, output)
		}
		writes, one.errors = writes+succeeded, one.errors+failed
		one.rate += float64(succeeded) / (float64(took) / 1e6)
		one.p50, one.p99 = max(one.p50, time.Duration(p50)*time.Microsecond), max(one.p99, time.Duration(p99)*time.Microsecond)
		one.clientCPU += commands[i].ProcessState.UserTime() + commands[i].ProcessState.SystemTime()
	}
	if writes == 0 {
		return sample{}, errors.New("wrk: no write succeeded")
	}
	one.clientCPU /= time.Duration(writes)
	one.serverCPU, _, err = meter.per(writes)
	return one, err
}
