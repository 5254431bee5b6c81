package tui

import (
	"fmt"
	"strings"
	"testing"
	"time"

	tea "charm.land/bubbletea/v2"
	"charm.land/lipgloss/v2"
)

func state() State {
	s := State{Title: "3 processes", At: 65 * time.Second, Phase: "kill owner 2s", SinceResponse: make([]time.Duration, 16)}
	for i := range 60 {
		s.Nodes = append(s.Nodes, Node{Name: fmt.Sprint("node-", i+1), Owned: i % 3, Affected: i == 1})
		s.Faults = append(s.Faults, fmt.Sprint("fault ", i))
		s.Traffic = append(s.Traffic, TrafficSample{Length: time.Second, Done: i, P99: time.Duration(i) * time.Millisecond})
	}
	s.SinceResponse[3] = 4 * time.Second
	return s
}

// The page always fits its terminal.
func TestPageFits(t *testing.T) {
	s := state()
	s.Violations = []string{strings.Repeat("long ", 100), "b", "c", "d", "e"}
	for _, size := range [][2]int{{80, 24}, {200, 60}, {20, 5}, {1, 1}} {
		page := draw(s, size[0], size[1])
		if w, h := lipgloss.Size(page); w > size[0] || h != size[1] {
			t.Errorf("a page for %d × %d cells has %d × %d", size[0], size[1], w, h)
		}
	}
	page := draw(s, 80, 24)
	for _, want := range []string{"1m5s", "kill owner 2s", "node-1 ", "more nodes", "no response for up to 4s", "VIOLATED long", "Ctrl-C"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page does not contain %q:\n%s", want, page)
		}
	}
}

// The first Ctrl-C ends the run. The second closes the full-screen view.
func TestInterrupt(t *testing.T) {
	ended := 0
	var m tea.Model = teaModel{interrupt: func() { ended++ }}
	press := tea.KeyPressMsg{Code: 'c', Mod: tea.ModCtrl}
	m, cmd := m.Update(press)
	if ended != 1 || cmd != nil {
		t.Errorf("the first Ctrl-C ends %d runs, and the page: %v; want the run alone", ended, cmd != nil)
	}
	if _, cmd = m.Update(press); ended != 1 || cmd == nil {
		t.Errorf("after the second %d runs were ended, and the page: %v; want both", ended, cmd != nil)
	}
}

// Statistics are printed every five seconds, and violations immediately.
func TestLines(t *testing.T) {
	var out strings.Builder
	l := NewProgressLogger(&out)
	s := state()
	l.Show(s)
	s.At += time.Second
	l.Show(s)
	s.Violations = []string{"a lost write"}
	l.Show(s)
	if got := strings.Split(strings.TrimSpace(out.String()), "\n"); len(got) != 2 || !strings.Contains(got[1], "VIOLATED a lost write") {
		t.Errorf("the lines are %q, want one of statistics and one violation", got)
	}
}
