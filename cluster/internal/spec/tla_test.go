package spec

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

var tlaJar = flag.String("tla", "", "absolute path of tla2tools.jar: have TLC check Lease.tla and Fence.tla; make tla does")

// The TLC model checker must find as many states as Explore. For each disabled rule, it must also
// find the expected violation.
func TestTLA(t *testing.T) {
	if *tlaJar == "" {
		t.Skip("needs -tla, the path of tla2tools.jar")
	}
	if _, err := os.Stat(*tlaJar); err != nil {
		t.Fatalf("%v: TLA_JAR has to be the path of tla2tools.jar, which is among the releases of github.com/tlaplus/tlaplus", err)
	}
	if _, err := exec.LookPath("java"); err != nil {
		t.Fatalf("%v: TLC needs Java 11 or later", err)
	}
	tests := []struct {
		module, leftOut string
		want            string
	}{
		{"Fence", "", stateCountLine(Explore(FenceState{}, FenceRules{}.Next))},
		{"Fence", "KeepProposing", stateCountLine(Explore(FenceState{}, FenceRules{KeepProposing: true}.Next))},
		{"Fence", "IgnoreSequence", "Invariant NothingMissing is violated"},
		{"Fence", "IgnoreEpoch", "Invariant EpochsInOrder is violated"},
		{"Lease", "LeaseFromReceipt", "Invariant NoStaleRead is violated"},
		{"Lease", "TrustLateResponse", "Invariant NoStaleRead is violated"},
		{"Lease", "NonVotersCount", "Invariant NoStaleRead is violated"},
		{"Lease", "VoteAfterRestart", "Invariant NoStaleRead is violated"},
		{"Lease", "TimeoutNowAnyTerm", "Invariant NoStaleRead is violated"},
		{"Lease", "LeaseInHandover", "Invariant NoStaleRead is violated"},
		{"Lease", "", stateCountLine(Explore(NewLeaseState(), LeaseRules{Messages: 1}.Next))},
	}
	for _, test := range tests {
		t.Run(test.module+" without "+test.leftOut, func(t *testing.T) {
			out := tlc(t, test.module, test.leftOut)
			if !strings.Contains(out, test.want) {
				t.Errorf("TLC's output lacks %q:\n%s", test.want, out)
			}
		})
	}
}

// stateCountLine returns the line that TLC prints after finding the same number of states as r.
func stateCountLine(r Result) string {
	return fmt.Sprintf(" %d distinct states found, 0 states left on queue", r.States)
}

// tlc runs TLC on a module and returns its output. leftOut optionally names a rule to disable.
func tlc(t *testing.T, module, leftOut string) string {
	t.Helper()
	dir := t.TempDir()
	settings := map[string]string{}
	if leftOut != "" {
		settings["Disabled"] = fmt.Sprintf("{%q}", leftOut)
	}
	if leftOut != "" && module == "Lease" {
		settings["MaxMessages"] = "2" // some violations need two messages; the search stops early
	}
	if leftOut == "NonVotersCount" {
		settings["Follower"] = "TRUE"
	}
	for _, name := range []string{module + ".tla", module + ".cfg"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for constant, value := range settings {
			text = regexp.MustCompile(`(?m)^( *`+constant+` =).*$`).ReplaceAll(text, []byte("$1 "+value))
		}
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	java := exec.CommandContext(t.Context(), "java", "-XX:+UseParallelGC", "-cp", *tlaJar,
		"tlc2.TLC", "-workers", "1", "-noGenerateSpecTE", module)
	java.Dir = dir
	out, err := java.CombinedOutput() // a violated invariant also causes a non-zero exit
	if java.ProcessState == nil {
		t.Fatal(err)
	}
	return string(out)
}

func TestTLAHasEveryRule(t *testing.T) {
	for module, rules := range map[string]any{"Lease.tla": LeaseRules{}, "Fence.tla": FenceRules{}} {
		text, err := os.ReadFile(module)
		if err != nil {
			t.Fatal(err)
		}
		for field := range reflect.TypeOf(rules).Fields() {
			if name := field.Name; field.Type.Kind() == reflect.Bool && !strings.Contains(string(text), name) {
				t.Errorf("%s lacks the rule %s", module, name)
			}
		}
	}
}
