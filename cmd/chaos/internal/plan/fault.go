package plan

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"time"
)

// Fault is a fault to inject.
type Fault struct {
	Kind    string
	Victims VictimSelector
	Length  time.Duration
}

// String formats the fault in the syntax that [Parse] accepts.
func (f Fault) String() string { return fmt.Sprintf("%s %s %v", f.Kind, f.Victims, f.Length) }

// Serving reports whether the cluster must stay available during the fault.
func (f Fault) Serving() bool { return !f.Victims.breaksQuorum() }

// ParseLine parses a kind of fault, optionally followed by victims and a duration.
func ParseLine(line string) (Fault, error) {
	words := strings.Fields(line)
	if len(words) == 0 {
		return Fault{}, errors.New("no fault")
	}
	kind, ok := KindOf(words[0])
	if !ok {
		return Fault{}, fmt.Errorf("unknown fault %q: `holdfast-chaos faults` lists them", words[0])
	}
	f := Fault{Kind: kind.Name, Victims: kind.Victims[0], Length: kind.Length}
	for _, word := range words[1:] {
		if length, err := time.ParseDuration(word); err == nil && length >= 0 {
			f.Length = length
			continue
		}
		if kind.Victims[0] == ClusterWide && word != string(ClusterWide) {
			return Fault{}, fmt.Errorf("%s applies to the whole cluster, not to %q", kind.Name, word)
		}
		f.Victims = VictimSelector(word)
		if f.Victims.breaksQuorum() && (kind.Name == "disk-lost" || kind.Name == "disk-corrupt") {
			return Fault{}, fmt.Errorf("%s of %s nodes destroys data permanently: name one node", kind.Name, word)
		}
	}
	return f, nil
}

// Parse parses one fault per line. It ignores empty lines and # comments.
func Parse(r io.Reader) (faults []Fault, err error) {
	lines := bufio.NewScanner(r)
	for number := 1; lines.Scan(); number++ {
		line, _, _ := strings.Cut(lines.Text(), "#")
		if strings.TrimSpace(line) == "" {
			continue
		}
		f, parseErr := ParseLine(line)
		if parseErr != nil {
			err = errors.Join(err, fmt.Errorf("line %d: %w", number, parseErr))
			continue
		}
		faults = append(faults, f)
	}
	return faults, errors.Join(err, lines.Err())
}

// Generator produces random faults. It uses every combination of kind and victims before repeating
// any.
type Generator struct {
	random *rand.Rand
	all    []Fault
	left   []Fault
	brief  int // number of faults that Next has yet to shorten
}

// NewGenerator returns a generator whose sequence is determined by seed.
func NewGenerator(seed uint64, kinds []Kind) *Generator {
	d := &Generator{random: rand.New(rand.NewPCG(seed, 0)), brief: len(kinds)}
	for _, kind := range kinds {
		for _, victims := range kind.Victims {
			d.all = append(d.all, Fault{kind.Name, victims, kind.Length})
		}
	}
	return d
}

// Len returns the number of distinct faults.
func (g *Generator) Len() int { return len(g.all) }

// Next returns the next fault. ok is false if the generator was given no kinds. The first fault of
// each kind lasts 0.3 to 0.5 times its default duration, so that a short run covers all kinds.
// Later faults last 0.5 to 2 times their default duration.
func (g *Generator) Next() (f Fault, ok bool) {
	if len(g.all) == 0 {
		return Fault{}, false
	}
	if len(g.left) == 0 {
		g.left = append(g.left, g.all...)
		g.random.Shuffle(len(g.left), func(i, j int) { g.left[i], g.left[j] = g.left[j], g.left[i] })
		// Put one fault of each kind first.
		seen := make(map[string]bool)
		var first, rest []Fault
		for _, f := range g.left {
			if seen[f.Kind] {
				rest = append(rest, f)
			} else {
				first = append(first, f)
			}
			seen[f.Kind] = true
		}
		g.left = append(first, rest...)
	}
	f, g.left = g.left[0], g.left[1:]
	least, most := 0.5, 2.0
	if g.brief > 0 {
		g.brief--
		least, most = 0.3, 0.5
	}
	f.Length = time.Duration(float64(f.Length) * (least + (most-least)*g.random.Float64())).Round(10 * time.Millisecond)
	return f, true
}

// Parallel calls do on all victims concurrently and joins the errors.
func Parallel[T any](victims []T, do func(T) error) error {
	results := make(chan error)
	for _, victim := range victims {
		go func() { results <- do(victim) }()
	}
	var errs []error
	for range victims {
		errs = append(errs, <-results)
	}
	return errors.Join(errs...)
}
