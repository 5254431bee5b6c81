package javascript

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/devserver"
	"github.com/holdfast-dev/holdfast/internal/deployments"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

func newTailCommand(s cmd.IOStreams) *cobra.Command {
	c := &cobra.Command{
		Use:   "tail",
		Short: "Stream the console output of a project's objects and Workers",
		Long: `Stream the console output of objects and Workers on all nodes, regardless of the nodes'
log level. Press Ctrl-C to stop.`,
		Example: "  holdfast tail\n  holdfast tail --class Room --object lobby",
		Args:    command.NoArgs,
	}
	class := c.Flags().String("class", "", "only objects of this class")
	object := c.Flags().String("object", "", "only the object with this name or ID; a name requires --class")
	return projectCommand(s, c, func(ctx context.Context, p *projectClient, _ []string) error {
		query := url.Values{"class": {*class}}
		switch {
		case objectID.MatchString(*object):
			query.Set("object", *object)
		case *object != "" && *class == "":
			return command.Usage(errors.New("--object with a name requires --class"))
		default:
			query.Set("name", *object)
		}
		err := p.tail(ctx, s, query)
		if ctx.Err() != nil {
			return nil //nolint:nilerr // interrupted by the user
		}
		return err
	})
}

var objectID = regexp.MustCompile(`^[0-9a-f]{64}$`)

// tail prints log entries until ctx ends.
func (pc *projectClient) tail(ctx context.Context, s cmd.IOStreams, query url.Values) error {
	var id string
	if err := pc.call(ctx, http.MethodPost, "/log", query, &id); err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		_ = pc.call(ctx, http.MethodDelete, "/log/"+id, nil, new(struct{})) // if this fails, the subscription expires by itself
	}()
	printf(s.Stderr, "listening\n")
	printer := devserver.NewConsoleLogger(s.Stdout).Handler()
	for next := 0; ; {
		var now deployments.LogPage
		if err := pc.call(ctx, http.MethodGet, "/log/"+id, url.Values{"from": {strconv.Itoa(next)}}, &now); err != nil {
			return err
		}
		next = now.Next
		for _, e := range now.Entries {
			if err := pc.printEntry(ctx, s, printer, e); err != nil {
				return err
			}
		}
		if len(now.Entries) > 0 {
			continue
		}
		if !retry.Sleep(ctx, deployments.TailInterval) {
			return ctx.Err()
		}
	}
}

func (pc *projectClient) printEntry(ctx context.Context, s cmd.IOStreams, printer slog.Handler, e deployments.LogEntry) error {
	if pc.node.JSON {
		line, err := json.Marshal(e)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(s.Stdout, command.EscapeControls(string(line)))
		return err
	}
	r := slog.NewRecord(e.Time, e.Level, command.EscapeControls(e.Text), 0)
	if e.Class == "" {
		r.AddAttrs(slog.String("script", pc.name))
	} else {
		r.Add(record.LogAttrs(e.Class, e.Name, e.Object)...)
	}
	return printer.Handle(ctx, r)
}
