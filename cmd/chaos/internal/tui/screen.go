package tui

import (
	"fmt"
	"io"
	"os"
	"time"

	tea "charm.land/bubbletea/v2"
)

// Screen is the full-screen view.
type Screen struct {
	program *tea.Program
	ended   chan error
}

// Open takes over the terminal. Ctrl-C raises no signal in raw mode, so the Screen calls interrupt instead.
func Open(in, out *os.File, interrupt func()) *Screen {
	s := &Screen{
		program: tea.NewProgram(teaModel{interrupt: interrupt}, tea.WithInput(in), tea.WithOutput(out), tea.WithoutSignalHandler()),
		ended:   make(chan error, 1),
	}
	go func() {
		_, err := s.program.Run()
		s.ended <- err
	}()
	return s
}

// Show updates the view. It does nothing after the view has closed.
func (s *Screen) Show(state State) { s.program.Send(state) }

// Close restores the terminal.
func (s *Screen) Close() error {
	s.program.Quit()
	return <-s.ended
}

type teaModel struct {
	interrupt     func()
	interrupted   bool
	state         State
	width, height int
}

// Init implements tea.Model.
func (m teaModel) Init() tea.Cmd { return nil }

// Update implements tea.Model.
func (m teaModel) Update(message tea.Msg) (tea.Model, tea.Cmd) {
	switch message := message.(type) {
	case State:
		m.state = message
	case tea.WindowSizeMsg:
		m.width, m.height = message.Width, message.Height
	case tea.KeyPressMsg:
		if message.String() != "ctrl+c" {
			return m, nil
		}
		if m.interrupted {
			return m, tea.Quit
		}
		m.interrupted = true
		m.interrupt()
	}
	return m, nil
}

// View implements tea.Model.
func (m teaModel) View() tea.View {
	state := m.state
	if m.interrupted {
		state.Phase = "stopping: undoing all faults"
	}
	v := tea.NewView(draw(state, m.width, m.height))
	v.AltScreen = true
	return v
}

const lineEvery = 5 * time.Second

// ProgressLogger prints progress as periodic log lines.
type ProgressLogger struct {
	out        io.Writer
	lastLine   time.Duration
	samples    int // updates since the last line
	violations int // violations already printed
}

// NewProgressLogger returns a view that writes to out.
func NewProgressLogger(out io.Writer) *ProgressLogger { return &ProgressLogger{out: out} }

// Show prints new violations immediately, and statistics at most once every five seconds.
func (l *ProgressLogger) Show(s State) {
	l.samples++
	for _, text := range s.Violations[min(l.violations, len(s.Violations)):] {
		fmt.Fprintf(l.out, "%6s  VIOLATED %s\n", s.At.Round(time.Second), text) //nolint:errcheck // progress output is best effort
	}
	l.violations = len(s.Violations)
	if s.At-l.lastLine < lineEvery {
		return
	}
	t := sumTraffic(s.Traffic, l.samples)
	//nolint:errcheck // as above
	fmt.Fprintf(l.out, "%6s  %-28s %5.0f ops/s, %d rejected, %d unknown, p99 %v\n",
		s.At.Round(time.Second), s.Phase, t.rate(), t.Rejected, t.Unknown, t.P99.Round(time.Millisecond))
	l.lastLine, l.samples = s.At, 0
}

// Close does nothing.
func (l *ProgressLogger) Close() error { return nil }
