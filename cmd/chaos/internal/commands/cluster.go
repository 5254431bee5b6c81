package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/census"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

// Cluster is nodes that somebody else runs. One goroutine may break it while others ask for Doors and Census.
type Cluster struct {
	file    file
	path    string
	lock    *os.File // while it is open no other run breaks the same cluster
	journal *journal
	census  *census.Census // nil if no operators' address is known
	turn    int            // whose it was last to be any node
}

// journalSuffix is what the journal's name has more than the file's.
const journalSuffix = ".undo"

// Open reads what is known of a cluster, and undoes what an earlier run has left; it tells of that.
func Open(ctx context.Context, path string, tell io.Writer) (*Cluster, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("--commands: %w", err)
	}
	c := &Cluster{path: path}
	if c.file, err = parse(content); err != nil {
		return nil, fmt.Errorf("--commands %s: %w", path, err)
	}
	if err := c.know(); err != nil {
		return nil, fmt.Errorf("--commands %s: %w", path, err)
	}
	if c.lock, err = os.Open(path); err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(c.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("another run breaks the cluster of %s: %w", path, err), c.lock.Close())
	}
	if c.journal, err = readJournal(path + journalSuffix); err != nil {
		return nil, errors.Join(err, c.lock.Close())
	}
	for _, p := range c.journal.left() {
		fmt.Fprintf(tell, "an earlier run has left %s: it is undone now\n", p) //nolint:errcheck // nobody reads it; the run goes on
		if err := c.undo(ctx, p); err != nil {
			return nil, errors.Join(err, c.lock.Close())
		}
	}
	return c, nil
}

// know finds out whom to ask how the cluster is.
func (c *Cluster) know() error {
	token, err := c.file.token(filepath.Dir(c.path))
	var operators []*adminclient.Client
	for _, n := range c.file.Nodes {
		if n.Operators != "" {
			operators = append(operators, adminclient.New(n.Operators, token))
		}
	}
	if len(operators) > 0 {
		c.census = census.New(func() []*adminclient.Client { return operators })
	}
	return err
}

// String implements fmt.Stringer: it says what is tested.
func (c *Cluster) String() string {
	return fmt.Sprintf("%d nodes, by the commands in %s", len(c.file.Nodes), c.path)
}

// Doors returns where the nodes serve clients.
func (c *Cluster) Doors() (doors []workload.Door) {
	for _, n := range c.file.Nodes {
		doors = append(doors, workload.Door{Node: n.Name, URL: strings.TrimSuffix(n.Clients, "/")})
	}
	return doors
}

// Census returns whom to ask how the cluster is; nil without operators' addresses.
func (c *Cluster) Census() *census.Census { return c.census }

// How it is found out whether a node serves clients.
const (
	doorTimeout = 5 * time.Second
	doorPause   = 250 * time.Millisecond
)

// Whole waits until the cluster lacks nothing; without operators' addresses, until every node answers clients.
func (c *Cluster) Whole(ctx context.Context) error {
	if c.census != nil {
		return c.census.Whole(ctx, len(c.file.Nodes))
	}
	for _, door := range c.Doors() {
		for {
			client := loadclient.NewClient(door.URL, doorTimeout)
			answer := client.Do(ctx, http.MethodGet, "/", "")
			client.Close()
			if answer.Kind == loadclient.Succeeded {
				break
			}
			if !loadclient.Pause(ctx, doorPause) {
				return fmt.Errorf("%s does not serve clients at %s: %s", door.Node, door.URL, answer.Cause)
			}
		}
	}
	return nil
}

// Can returns why a kind of fault is not possible, or nil.
func (c *Cluster) Can(_ context.Context, kind plan.Kind) error {
	if _, ok := c.file.Faults[kind.Name]; !ok {
		return fmt.Errorf("%s has no command for it", c.path)
	}
	return nil
}

// Begin runs the command of a fault, for each of its victims at the same time.
func (c *Cluster) Begin(ctx context.Context, f plan.Fault, owner string) (met []string, undo plan.Undo, err error) {
	does, ok := c.file.Faults[f.Kind]
	if !ok {
		return nil, nil, fmt.Errorf("%s has no command for %s", c.path, f.Kind)
	}
	names := make([]string, len(c.file.Nodes))
	for i, n := range c.file.Nodes {
		names[i] = n.Name
	}
	c.turn++
	if met, err = f.Victims.Pick(names, c.turn, owner); err != nil {
		return nil, nil, err
	}
	victims := met
	if f.Victims == plan.Nobody {
		victims = []string{""} // once, for all
	}
	begun := make([]*pending, len(victims))
	for i, name := range victims {
		begun[i] = &pending{Fault: f.Kind, Node: name, Undo: does.Undo, Environment: c.environment(f, name)}
		if does.Undo == "" {
			continue
		}
		if err := c.journal.add(begun[i]); err != nil {
			return met, c.undoing(begun[:i]), err // nothing has begun that nobody would undo
		}
	}
	err = plan.AtOnce(begun, func(p *pending) error {
		if err := run(ctx, filepath.Dir(c.path), does.Begin, p.Environment); err != nil {
			return fmt.Errorf("begin %s: %w", p, err)
		}
		return nil
	})
	return met, c.undoing(begun), err
}

// environment is what a command is told: Variables in docs/chaos.md.
func (c *Cluster) environment(f plan.Fault, victim string) []string {
	var others []string
	environment := []string{
		"CHAOS_FAULT=" + f.Kind, "CHAOS_NODE=" + victim, fmt.Sprintf("CHAOS_SECONDS=%d", int(f.Length.Round(time.Second).Seconds())),
	}
	for _, n := range c.file.Nodes {
		if n.Name != victim {
			others = append(others, n.Name)
			continue
		}
		environment = append(environment, "CHAOS_CLIENTS="+n.Clients, "CHAOS_OPERATORS="+n.Operators)
	}
	return append(environment, "CHAOS_OTHERS="+strings.Join(others, " "))
}

// undoing returns what undoes faults, if they are to be undone.
func (c *Cluster) undoing(begun []*pending) plan.Undo {
	return func(ctx context.Context) error {
		return plan.AtOnce(begun, func(p *pending) error {
			if p.Undo == "" {
				return nil
			}
			return c.undo(ctx, p)
		})
	}
}

// An undoing that fails is tried so often.
const (
	undoTries = 3
	undoPause = 2 * time.Second
)

// undo ends a fault and forgets it. If that does not succeed it stays in the journal.
func (c *Cluster) undo(ctx context.Context, p *pending) (err error) {
	for range undoTries {
		if err = run(ctx, filepath.Dir(c.path), p.Undo, p.Environment); err == nil {
			return c.journal.remove(p)
		}
		if !loadclient.Pause(ctx, undoPause) {
			break
		}
	}
	return fmt.Errorf("%s IS NOT UNDONE: %w; the next run tries again, and so does `holdfast-chaos undo --commands %s`", p, err, c.path)
}

// Close tries once more to undo what is left.
func (c *Cluster) Close() error {
	return errors.Join(c.undoing(c.journal.left())(context.Background()), c.lock.Close())
}
