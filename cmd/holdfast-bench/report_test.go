package main

import (
	"encoding/xml"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestFormats(t *testing.T) {
	for _, test := range []struct{ got, want string }{
		{count(0), "0"},
		{count(999.6), "1,000"},
		{count(1234567), "1,234,567"},
		{duration(0), "0 µs"},
		{duration(4567), "4.57 µs"},
		{duration(999_700), "1 ms"},
		{duration(12_345 * time.Millisecond), "12.3 s"},
	} {
		if test.got != test.want {
			t.Errorf("got %q, want %q", test.got, test.want)
		}
	}
}

// The report can update the real documentation, and changes only the generated sections.
func TestUpdate(t *testing.T) {
	original, err := os.ReadFile("../../docs/reference/benchmarks.md")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	path := filepath.Join(dir, "benchmarks.md")
	if err := os.WriteFile(path, original, 0o600); err != nil {
		t.Fatal(err)
	}
	r := clusterReport{chat: sample{serverCPU: time.Millisecond}}
	r.target("a measure", "a result", "0.50", "≥ 1", false)
	r.addWrites(setting{anyNode, 1024}, sample{rate: 9000, p50: time.Millisecond, p99: time.Second, serverCPU: 300 * time.Microsecond})
	r.addWrites(setting{ownerNode, 1024}, sample{rate: 12_000, p50: time.Millisecond, p99: time.Second, serverCPU: 200 * time.Microsecond})
	if err := r.update(path); err != nil {
		t.Fatal(err)
	}
	updated, _ := os.ReadFile(path)
	for _, want := range []string{
		"| a measure | a result | 0.50 | ≥ 1 | **missed** |",
		"| 10 | 10 | 60,000 | 100,000 | 20,000 |",
		"| 1,000 | 256 | 1,500,000 | 2,600,000 | 510,000 |", // the shard count limits the capacity
		string(original[strings.LastIndex(string(original), "<!-- end "):]),
	} {
		if !strings.Contains(string(updated), want) {
			t.Errorf("the updated file lacks %q", want)
		}
	}
	image, _ := os.ReadFile(filepath.Join(dir, "latency-p99.svg"))
	var plot struct {
		Points []struct {
			X float64 `xml:"cx,attr"`
			Y float64 `xml:"cy,attr"`
		} `xml:"circle"`
	}
	if err := xml.Unmarshal(image, &plot); err != nil {
		t.Fatal(err)
	}
	if p := plot.Points; len(p) != 2 || p[0].X >= p[1].X || p[1].X > plotRight || p[0].Y != plotTop {
		t.Errorf("the plot has the points %v, want two at the top, in the order of their rates", p)
	}
}

func TestStormSessionCountsGaps(t *testing.T) {
	c := stormSession{room: &stormRoom{}}
	c.room.published.Store(6)
	for _, message := range []string{
		`{"text":"#1"}`, `{"type":"user_count"}`, `{"text":"#2"}`, `{"text":"#1"}`,
		`{"type":"history","messages":[{"text":"#3"}]}`, `{"text":"#5"}`,
	} {
		c.receive([]byte(message))
	}
	if c.missed != 2 || c.behind() != 1 {
		t.Errorf("%d messages missed and %d outstanding, want 2 and 1", c.missed, c.behind())
	}
}

func TestFailedUpdateKeepsFile(t *testing.T) {
	const full = "/dev/full"
	if _, err := os.Stat(full); err != nil {
		t.Skip("this system has no", full)
	}
	original, err := os.ReadFile("../../docs/reference/benchmarks.md")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "benchmarks.md")
	if err := errors.Join(os.WriteFile(path, original, 0o600), os.Symlink(full, path+".partial")); err != nil {
		t.Fatal(err)
	}
	var r clusterReport
	r.target("a measure", "a result", "0.50", "≥ 1", false)
	if err := r.update(path); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("update returned %v, want %v", err, syscall.ENOSPC)
	}
	if after, _ := os.ReadFile(path); string(after) != string(original) {
		t.Error("a failed update changed the file")
	}
}
