package cmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// errDenied makes the program exit with exitNegative.
var errDenied = errors.New("the rules deny the request")

func newRulesCommand(s IOStreams, p Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rules",
		Short: "Check authorization rules and explain their decisions",
		Long:  "Check a file for --auth-rules, or explain how it decides a request. These commands do not contact a node.",
		Args:  command.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newCheckRulesCommand(s), newExplainRulesCommand(s, p))
	return cmd
}

func loadRules(path string) (*auth.Rules, error) {
	rules, err := auth.LoadRules(path)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be used: %w", path, err)
	}
	return rules, nil
}

func newCheckRulesCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "check FILE",
		Short:   "Validate a rules file, and list what needs no credential",
		Example: "  holdfast rules check rules.json",
		Args:    namedArgument("the rules file"),
	}
	output := command.AddOutput(cmd.Flags())
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if err := output.Validate(); err != nil {
			return command.Usage(err)
		}
		rules, err := loadRules(args[0])
		if err != nil {
			return err
		}
		result := struct {
			Rules     int      `json:"rules"`
			Anonymous []string `json:"anonymous"`
		}{rules.Len(), rules.Anonymous()}
		open := cmp.Or(indent(result.Anonymous), " nothing")
		return output.To(s.Stdout).Printf(result, "%s is valid. Rules: %d\nReachable without credentials:%s\n", args[0], result.Rules, open)
	}
	return cmd
}

// indent puts each text on a new, indented line.
func indent(texts []string) string { return strings.Join(append([]string{""}, texts...), "\n  ") }

func newExplainRulesCommand(s IOStreams, p Program) *cobra.Command {
	var subject, worker string
	var claimTexts []string
	cmd := &cobra.Command{
		Use:   "explain FILE METHOD PATH",
		Short: "Explain why the rules allow or deny a request",
		Long: `Show how each rule decides a request. METHOD is an HTTP method, or WEBSOCKET for a handshake.
PATH is the path of the URL. The client is anonymous unless --subject is set.

The exit code is 0 if the request is allowed, and 3 if it is denied. An object's Authorize method
can still refuse a request that the rules allow.`,
		Example: `  holdfast rules explain rules.json POST /objects/Counter/alice/increment --subject alice
  holdfast rules explain rules.json WEBSOCKET /objects/Quiz/1/live --subject bob --claim team=red
  holdfast rules explain rules.json GET /admin --worker shop --subject key:billing`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 3 {
				return command.Usage(fmt.Errorf("explain takes the arguments FILE, METHOD and PATH; got %d", len(args)))
			}
			return nil
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&subject, "subject", "", "the client: a user such as alice, or key:NAME for an API key")
	flags.StringArrayVar(&claimTexts, "claim", nil, "a claim of the user's token, NAME=VALUE; a value that is not JSON is a string")
	flags.StringVar(&worker, "worker", "", "the project whose Worker gets the request; without it, the request is for an object")
	output := command.AddOutput(flags)
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		claims, err := parseClaims(claimTexts)
		if len(claims) > 0 && subject == "" {
			err = errors.New("--claim requires --subject")
		}
		resource, malformed := transport.ResourceOf(args[1], args[2], worker)
		if p.Routes != nil && errors.Is(malformed, problem.ErrNoRoute) {
			resource, malformed = transport.ResourceOf(args[1], args[2], auth.RoutesWorker)
		}
		if malformed != nil {
			malformed = fmt.Errorf("PATH is %q: %s For a Worker's path, set --worker", args[2], problem.Of(malformed).Message)
		}
		if err := errors.Join(err, malformed, output.Validate()); err != nil {
			return command.Usage(err)
		}
		rules, err := loadRules(args[0])
		if err != nil {
			return err
		}
		return printExplanation(output.To(s.Stdout), resource, rules.Explain(subject, claims, resource))
	}
	return cmd
}

func printExplanation(p command.Printer, resource auth.Resource, e auth.Explanation) error {
	result := struct {
		auth.Explanation

		Request auth.Resource `json:"request"`
	}{e, resource}
	decision, denied := "Allowed", error(nil)
	if !e.Allowed {
		decision, denied = "Denied", errDenied
	}
	target := fmt.Sprintf("the %s named %q", resource.Class, resource.Name)
	switch {
	case resource.Worker == auth.RoutesWorker:
		target = "the program's routes"
	case resource.Worker != "":
		target = "the Worker of " + resource.Worker
	case resource.Name == "":
		target = "a " + resource.Class + " by ID"
	}
	return cmp.Or(p.Print(result, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "%s: %s.\nRequest: %s %s to %s%s\n", decision, e.Reason, resource.Method, resource.Path, target, indent(e.Rules))
		return err
	}), denied)
}
