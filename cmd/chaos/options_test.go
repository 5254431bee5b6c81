package chaos

import (
	"slices"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A replay restores the recorded flags. It skips output flags, flags given again, and flags that
// select a program or cluster.
func TestRestoreFlags(t *testing.T) {
	parse := func(args ...string) (*options, *pflag.FlagSet) {
		o := defaultOptions()
		command := &cobra.Command{}
		o.add(command)
		flags := command.Flags()
		if err := flags.Parse(args); err != nil {
			t.Fatal(err)
		}
		return o, flags
	}
	_, before := parse("--clients=9", "--every=5ms", "--workloads=counter,chat", "--node-flag=--a=b,c", "--output=there")
	for _, harmful := range []string{"--binary=/bin/evil", "--commands=production.toml", "--node-flag=--data=/home"} {
		_, theirs := parse(harmful)
		if _, ours := parse(); restoreFlags(ours, givenFlags(theirs)) == nil {
			t.Errorf("%s was restored from a report", harmful)
		}
	}
	o, flags := parse("--clients=2", "--node-flag=--a=b,c")
	if err := restoreFlags(flags, givenFlags(before)); err != nil {
		t.Fatal(err)
	}
	if o.clients != 2 || o.every != 5*time.Millisecond || o.output != "chaos-report" ||
		!slices.Equal(o.workloads, []string{"counter", "chat"}) || !slices.Equal(o.cluster.flags, []string{"--a=b,c"}) {
		t.Errorf("the run is repeated with %+v", o)
	}
}
