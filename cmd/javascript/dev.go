package javascript

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/devserver"
	"github.com/holdfast-dev/holdfast/objects/js/project"
)

const devHelp = `Run a Wrangler project on this machine and reload it on every change.

` + projectArgHelp + `

To run projects that bind each other, name them all. Clients reach only the first.

Data is kept in .holdfast in the first project's directory.
Across a reload, objects keep their data, alarms and hibernating sockets. If a build fails, the
previous version keeps running. Commands such as 'holdfast status' and 'holdfast sql' work with
the printed admin address.

With --nodes 3, each node is a separate process. To try a failover, enter a node's number to
kill it, and again to restart it.`

func newDevCommand(p cmd.Program, s cmd.IOStreams) *cobra.Command {
	server := &devserver.Server{Classes: p.Classes, Stdin: s.Stdin, Stdout: s.Stdout, Stderr: s.Stderr}
	options := project.Options{Development: true, Output: s.Stderr}
	var fetchAllow []string
	var auth string
	c := &cobra.Command{
		Use:   "dev [DIR|FILE]...",
		Short: "Run a JavaScript project locally and reload it on every change",
		Long:  devHelp,
		Args:  cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) (err error) {
			for i := range max(1, len(args)) {
				source := devserver.Source{Options: options}
				source.Dir, source.Options.Main = projectPath(args[i:])
				server.Projects = append(server.Projects, source)
			}
			server.FetchAllow, err = parseNetworks(fetchAllow)
			err = errors.Join(err, command.CheckAddress("http", server.HTTPAddr), command.CheckRange("nodes", server.Nodes, 1, devserver.MaxNodes))
			err = errors.Join(err, checkDevAuth(auth, server.HTTPAddr))
			if server.AdminAddr != "" {
				err = errors.Join(err, command.CheckAddress("admin", server.AdminAddr))
			}
			if err != nil {
				return command.Usage(err)
			}
			return server.Run(c.Context())
		},
	}
	flags := c.Flags()
	flags.SortFlags = false
	flags.StringVar(&server.HTTPAddr, "http", "127.0.0.1:8787", "address of the public listener; further nodes use the following ports")
	flags.StringVar(&server.AdminAddr, "admin", "",
		"address of the admin listener; further nodes use the following ports (default: loopback, --http port + 9)")
	flags.StringVar(&auth, "auth", "", "must be none if --http is not a loopback address, because dev does not authenticate clients")
	flags.StringVarP(&options.Environment, "env", "e", "", "environment in the Wrangler configuration")
	flags.IntVar(&server.Nodes, "nodes", 1, "number of nodes")
	flags.BoolVar(&server.Fresh, "fresh", false, "delete the data of earlier runs")
	addFetchFlag(flags, &fetchAllow)
	return c
}

// checkDevAuth applies the rule of the serve command: exposing a node without authentication must be
// an explicit choice.
func checkDevAuth(auth, address string) error {
	err := holdfast.Config{HTTPAddr: address}.Validate()
	if auth != "none" && (auth != "" || command.FindFieldError(err, "Auth") != nil) {
		return errors.New("dev does not authenticate clients: use a loopback address for --http, or confirm with --auth none")
	}
	return nil
}
