package load

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/builtin"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/report"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

// defaultControl is the address at which `mark` and `finish` contact a run by default.
const defaultControl = "127.0.0.1:8099"

// Main runs the command line and exits with the same codes as holdfast-chaos.
func Main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal kills the process
	verdict, err := dispatch(ctx, os.Args[1:], os.Stdout, os.Stderr)
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "holdfast-load: %v\n", err)
		verdict = cmp.Or(verdict, report.Inconclusive)
	}
	os.Exit(int(verdict))
}

func dispatch(ctx context.Context, args []string, out, progress io.Writer) (report.Verdict, error) {
	if len(args) == 0 {
		return run(ctx, args, out, progress)
	}
	switch args[0] {
	case "mark":
		return report.Passed, mark(ctx, args[1:])
	case "finish":
		return finish(ctx, args[1:], out)
	}
	return run(ctx, args, out, progress)
}

// options holds the flags, which are described in parseOptions.
type options struct {
	urls     []string
	objects  int
	every    time.Duration
	sockets  int
	more     []workload.Workload
	timeout  time.Duration
	duration time.Duration
	control  string
	output   string
}

func parseOptions(args []string) (options, error) {
	var o options
	flags := flag.NewFlagSet("holdfast-load", flag.ContinueOnError)
	flags.Func("url", "URL of a node or load balancer, such as http://127.0.0.1:8080; may be repeated", func(url string) error {
		o.urls = append(o.urls, url)
		return nil
	})
	flags.IntVar(&o.objects, "objects", 40, "number of objects, half counters and half logs; also the number of clients per URL")
	flags.DurationVar(&o.every, "every", time.Second, "mean interval between a client's requests")
	flags.IntVar(&o.sockets, "sockets", 0, fmt.Sprintf("number of WebSockets, in chat rooms of %d, spread over the URLs", roomMembers))
	flags.Func("workload", "another workload of holdfast-chaos to run, such as locks; may be repeated", func(name string) error {
		more, err := extraWorkload(name)
		o.more = append(o.more, more)
		return err
	})
	flags.DurationVar(&o.timeout, "timeout", 10*time.Second, "request timeout")
	flags.DurationVar(&o.duration, "duration", 0, "length of the run; 0 runs until finish, SIGTERM or Ctrl-C")
	flags.StringVar(&o.control, "control", "", "listen address for mark and finish, such as "+defaultControl+"; unauthenticated")
	flags.StringVar(&o.output, "o", "table", "report format: table, json or html")
	if err := flags.Parse(args); err != nil {
		return options{}, err
	}
	var errs []error
	if flags.NArg() > 0 {
		errs = append(errs, fmt.Errorf("unknown command %q: use mark, finish or only flags", flags.Arg(0)))
	}
	if len(o.urls) == 0 {
		errs = append(errs, errors.New("--url is required, for example --url http://127.0.0.1:8080"))
	}
	if o.objects < 1 || o.sockets < 0 || o.every <= 0 || o.timeout <= 0 || o.duration < 0 {
		errs = append(errs, errors.New("--objects, --every and --timeout must be positive, and --sockets and --duration at least 0"))
	}
	return o, errors.Join(append(errs, checkOutput(o.output))...)
}

// extraWorkload returns the named workload, unless other flags configure it.
func extraWorkload(name string) (workload.Workload, error) {
	var names []string
	for _, w := range builtin.Workloads() {
		switch w.Name() {
		case builtin.Counters(0).Name(), builtin.Events(0).Name(), builtin.Chat(0).Name():
		case name:
			return w, nil
		default:
			names = append(names, w.Name())
		}
	}
	return nil, fmt.Errorf("want one of %s", strings.Join(names, ", "))
}

func run(ctx context.Context, args []string, out, progress io.Writer) (report.Verdict, error) {
	o, err := parseOptions(args)
	if err != nil {
		return report.Inconclusive, err
	}
	l, err := newLoad(o)
	if err != nil {
		return report.Inconclusive, err
	}
	control, err := openControl(ctx, o.control, l)
	if err != nil {
		return report.Inconclusive, err
	}
	l.run(ctx, progress)
	return l.result.Verdict, errors.Join(l.write(out, o.output), control.close())
}

func checkOutput(output string) error {
	if !slices.Contains([]string{"table", "json", "html"}, output) {
		return fmt.Errorf("-o %s: want table, json or html", output)
	}
	return nil
}
