package checks

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// The real binary accepts every command, flag and environment variable that the chart uses.
func TestCommands(t *testing.T) {
	c, b := loadChart(t), buildBinary(t)
	known := make(map[string]string) // parse errors by command line
	for _, row := range valuesCases() {
		r := mustRender(t, c, parseValues(t, row.values))
		for _, problem := range b.usageProblems(t, r, known) {
			t.Errorf("%s: %s", row.name, problem)
		}
	}
	if len(known) < 4 {
		t.Errorf("checked %d commands, want at least 4: %v", len(known), known)
	}
}

func TestCommandCheckDetectsErrors(t *testing.T) {
	b := buildBinary(t)
	valid := mustRender(t, loadChart(t), nil)
	for _, wrong := range []struct{ from, to string }{
		{"- serve", "- server"},
		{"- serve", "- serve\n            - --no-such-flag"},
		{"HOLDFAST_JOIN", "HOLDFAST_JOINS"},
	} {
		r := rendering{}
		for _, o := range valid.objects {
			if o.kind == "StatefulSet" {
				changed, err := parseObjects(strings.Replace(o.text, wrong.from, wrong.to, 1))
				if err != nil {
					t.Fatal(err)
				}
				o = changed[0]
			}
			r.objects = append(r.objects, o)
		}
		if problems := b.usageProblems(t, r, make(map[string]string)); len(problems) != 1 {
			t.Errorf("with %q in place of %q: problems = %q, want one", wrong.to, wrong.from, problems)
		}
	}
}

// usageProblems reports the commands, flags and variables in a release that the binary lacks.
func (b binary) usageProblems(t testing.TB, r rendering, known map[string]string) (problems []string) {
	t.Helper()
	variable := func(where, name string) {
		if strings.HasPrefix(name, "HOLDFAST_") && !b.has(name) {
			problems = append(problems, fmt.Sprintf("%s sets %s, which no flag reads", where, name))
		}
	}
	for _, o := range r.ofKind("ConfigMap") {
		data, _ := o.get("data").(map[string]any)
		for name := range data {
			variable(o.String(), name)
		}
	}
	for _, p := range podsOf(t, r) {
		for _, container := range slices.Concat(p.spec.InitContainers, p.spec.Containers) {
			for _, e := range container.Env {
				variable(p.of.String(), e.Name)
			}
			for _, args := range commandsOf(container) {
				line := strings.Join(args, " ")
				if _, tried := known[line]; !tried {
					known[line] = b.forContainer(container.Name).parseError(t, args)
				}
				if known[line] != "" {
					problems = append(problems, fmt.Sprintf("%s calls %s %s: %s", p.of, container.Name, line, known[line]))
				}
			}
		}
	}
	return problems
}

func (b binary) has(variable string) bool {
	_, ok := b.flags[variable]
	return ok
}

// forContainer selects the executable that the named container runs.
func (b binary) forContainer(container string) binary {
	if container == "chaos" {
		b.path = b.chaos
	}
	return b
}

// commandsOf returns the arguments of a container's main command, hooks and probes.
func commandsOf(c corev1.Container) (all [][]string) {
	all = append(all, c.Args)
	exec := func(action *corev1.ExecAction) {
		if action != nil && len(action.Command) > 0 {
			all = append(all, action.Command[1:])
		}
	}
	if c.Lifecycle != nil && c.Lifecycle.PreStop != nil {
		exec(c.Lifecycle.PreStop.Exec)
	}
	for _, probe := range []*corev1.Probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
		if probe != nil {
			exec(probe.Exec)
		}
	}
	return all
}

// parseError returns the binary's error for a command line, or "". Appending --help parses the line
// without running it.
func (b binary) parseError(t testing.TB, args []string) string {
	t.Helper()
	output, code := b.run(t, nil, append(slices.Clone(args), "--help")...)
	usage := filepath.Base(b.path) + " "
	if !strings.HasPrefix(args[0], "-") {
		usage += args[0]
	}
	if code != 0 || !strings.Contains(output, usage) {
		return fmt.Sprintf("exit code %d: %s", code, output)
	}
	return ""
}
