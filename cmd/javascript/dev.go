package javascript

import (
	"cmp"
	"errors"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/devscript"
	"github.com/holdfast-dev/holdfast/cmd/internal/devserver"
	"github.com/holdfast-dev/holdfast/objects/js/project"
)

const devHelp = `Run a Wrangler project or a Go program on this machine, and reload it on every change.

DIR contains wrangler.jsonc, wrangler.json or wrangler.toml, or else a main package. It defaults
to the current directory. FILE is the main module, if the Wrangler configuration names none.

Commands such as 'holdfast status' and 'holdfast sql' work with the printed admin address. With
--nodes 3, enter a node's number to kill it, and again to restart it.

A Wrangler project is served on port 8787, and keeps its data in DIR/.holdfast. Across a reload,
objects keep their data, alarms and hibernating sockets. If a build fails, the previous version
keeps running. To run projects that bind each other, name them all. Clients reach only the first.

` + devserver.GoHelp

// wranglerAddr is the address of 'wrangler dev'.
const wranglerAddr = "127.0.0.1:8787"

func newDevCommand(p cmd.Program, s cmd.IOStreams) *cobra.Command {
	server := &devscript.Server{Classes: p.Classes, Options: devserver.Options{Nodes: 1, Stdin: s.Stdin, Stdout: s.Stdout, Stderr: s.Stderr}}
	options := project.Options{Development: true, Output: s.Stderr}
	var fetchAllow []string
	var auth string
	c := &cobra.Command{
		Use:   "dev [DIR|FILE]...",
		Short: "Run a JavaScript project or a Go program locally and reload it on every change",
		Long:  devHelp,
		Args:  cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) (err error) {
			args, nodeFlags := command.SplitAtDash(c, args)
			if dir := append(args, ".")[0]; devserver.HasGoFiles(dir) && !project.HasConfig(dir) {
				if len(args) > 1 || options.Environment != "" || len(fetchAllow) > 0 || auth != "" {
					return command.Usage(errors.New("for a Go program, dev accepts one directory, and no --env; " +
						"pass flags of the nodes, such as --auth, after --"))
				}
				server.HTTPAddr = cmp.Or(server.HTTPAddr, devserver.DefaultHTTPAddr)
				return devserver.RunGo(c.Context(), server.Options, dir, nodeFlags)
			}
			if len(nodeFlags) > 0 {
				return command.Usage(errors.New("flags after -- apply only to a Go program"))
			}
			for i := range max(1, len(args)) {
				source := devscript.Source{Options: options}
				source.Dir, source.Options.Main = projectPath(args[i:])
				server.Projects = append(server.Projects, source)
			}
			server.HTTPAddr = cmp.Or(server.HTTPAddr, wranglerAddr)
			server.FetchAllow, err = parseNetworks(fetchAllow)
			if err = errors.Join(err, server.Validate(), checkDevAuth(auth, server.HTTPAddr)); err != nil {
				return command.Usage(err)
			}
			return server.Run(c.Context())
		},
	}
	flags := c.Flags()
	server.AddFlags(flags)
	flags.Lookup("http").Usage += " (default: " + wranglerAddr + " for JavaScript, " + devserver.DefaultHTTPAddr + " for Go)"
	flags.StringVar(&auth, "auth", "",
		"must be none if --http is not a loopback address, because a Wrangler project runs without authentication")
	flags.StringVarP(&options.Environment, "env", "e", "", "environment in the Wrangler configuration")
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
