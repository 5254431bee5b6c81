package main

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestIdleUsage(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	dir := t.TempDir()
	binary, err := buildHoldfast(t.Context(), dir, "cmd/holdfast")
	if err != nil {
		t.Fatal(err)
	}
	o := options{holdfast: binary, idle: 50 * time.Millisecond, quiet: 200 * time.Millisecond}
	_, resident, err := idleUsage(t.Context(), o, dir, 4)
	if err != nil {
		t.Fatal(err)
	}
	if resident < 1<<20 {
		t.Errorf("a node has %v bytes of resident memory, want more", resident)
	}
}

func TestFreeAddresses(t *testing.T) {
	addresses, err := freeAddresses(t.Context(), 6)
	if err != nil {
		t.Fatal(err)
	}
	if slices.Sort(addresses); len(slices.Compact(addresses)) != 6 {
		t.Errorf("freeAddresses(6) = %v, want six different", addresses)
	}
	var listen net.ListenConfig
	for _, address := range addresses {
		if netip.MustParseAddrPort(address).Port() >= 32768 {
			t.Errorf("freeAddresses gave %s, which is in Linux's ephemeral port range", address)
		}
		listener, err := listen.Listen(t.Context(), "tcp", address)
		if err != nil {
			t.Errorf("freeAddresses gave %s: %v", address, err)
			continue
		}
		if err := listener.Close(); err != nil {
			t.Error(err)
		}
	}
}

// usageOf reads the right process and converts the units of /proc.
func TestUsageOf(t *testing.T) {
	const tick = time.Second / 100 // USER_HZ
	want, err := ownCPU()
	if err != nil {
		t.Fatal(err)
	}
	for end := want + 50*time.Millisecond; want < end; { // use some CPU time
		if want, err = ownCPU(); err != nil {
			t.Fatal(err)
		}
	}
	got, err := usageOf(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	if got.cpu < want-2*tick || got.cpu > want+2*time.Second {
		t.Errorf("usageOf gives %v of CPU time, want %v", got.cpu, want)
	}
	if got.residentBytes < 1<<20 {
		t.Errorf("usageOf gives %d resident bytes, want more", got.residentBytes)
	}
	if _, err := usageOf(0); err == nil {
		t.Error("usageOf succeeded for a nonexistent process")
	}
}

const putsReport = `
Summary:
  Total:	4.016134247 secs.
  Slowest:	0.175731816 secs.
  Requests/sec:	9959.826425095096

Latency distribution:
  10%% in 0.01248364 secs.
  50%% in 0.022359485 secs.
  99%% in 0.090421572 secs.
  99.9%% in 0.16825119 secs.
%s`

func TestParsePuts(t *testing.T) {
	got, err := parsePuts(fmt.Appendf(nil, putsReport, ""))
	want := etcdResult{rate: 9959.826425095096, p50: 22359485 * time.Nanosecond, p99: 90421572 * time.Nanosecond}
	if err != nil || got != want {
		t.Errorf("parsePuts = %+v, %v, want %+v", got, err, want)
	}
	for what, report := range map[string]string{
		"nothing":     "",
		"failed puts": fmt.Sprintf(putsReport, "\nError distribution:\n  [3]\tetcdserver: no leader\n"),
		"no p99":      strings.ReplaceAll(fmt.Sprintf(putsReport, ""), "99% in", ""),
	} {
		if got, err := parsePuts([]byte(report)); err == nil {
			t.Errorf("parsePuts of a report with %s = %+v, want an error", what, got)
		}
	}
}

func TestSamples(t *testing.T) {
	ours := samples{{rate: 10, p50: 3, errors: 1, cause: "a"}, {rate: 30, p50: 1}, {rate: 80, p50: 2, errors: 2, cause: "b"}}
	if got, want := ours.summary(), (sample{rate: 30, p50: 2, errors: 3, cause: "a"}); got != want {
		t.Errorf("summary = %+v, want %+v", got, want)
	}
	if got := rateRatio(ours, samples{{rate: 5}, {rate: 30}, {rate: 20}}); got != 2 {
		t.Errorf("rateRatio = %v, want 2, the median of the rounds' ratios", got)
	}
}

// A small run of the socket workloads completes, and loses nothing.
func TestClusterRows(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	var out strings.Builder
	err := run(t.Context(), []string{
		"cluster", "-dir", t.TempDir(), "-rows", "chat,storm", "-shards", "4", "-settle", "200ms", "-rounds", "1",
		"-slice", "50ms", "-warm-up", "50ms", "-rooms", "4", "-sessions", "20",
	}, &out)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"CPU per stored chat message", "20 of 20 resumed", "0 lost"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the report lacks %q:\n%s", want, &out)
		}
	}
}

func TestRunRejectsBadArguments(t *testing.T) {
	for _, args := range [][]string{{"clusters"}, {"idle", "-sockets", "3"}, {"-idle", "3s"}} {
		if err := run(t.Context(), args, &strings.Builder{}); err == nil {
			t.Errorf("run(%q) = nil, want an error", args)
		}
	}
}
