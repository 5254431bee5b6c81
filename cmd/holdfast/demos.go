package main

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/javascript"
	"github.com/holdfast-dev/holdfast/objects/demos"
	"github.com/holdfast-dev/holdfast/objects/demos/arena/game"
	"github.com/holdfast-dev/holdfast/objects/demos/chat"
)

// extend adds JavaScript support, the choice of built-in classes and the demos to the program.
func extend(p cmd.Program, s cmd.IOStreams) cmd.Extension {
	return &demoExtension{Extension: javascript.Extend(p, s), streams: s}
}

// demoExtension adds the demos to another extension, whose routes take precedence.
type demoExtension struct {
	cmd.Extension

	streams   cmd.IOStreams
	classes   []string // --builtin-classes
	mode      string   // on, off or auto
	endpoints []string
}

// Commands implements cmd.Extension.
func (e *demoExtension) Commands() []*cobra.Command {
	return append(e.Extension.Commands(), newDemoCommand(e.streams))
}

// AddFlags implements cmd.Extension.
func (e *demoExtension) AddFlags(flags *pflag.FlagSet) {
	e.Extension.AddFlags(flags)
	flags.StringSliceVar(&e.classes, "builtin-classes", []string{"all"},
		"built-in classes to serve: all, none, or a list such as Counter,ChatRoom; use the same value on all nodes")
	flags.StringVar(&e.mode, "demos", "auto",
		"serve the demos at /: on, off, or auto, which is on for a loopback --http without authentication, "+
			"--public-host, --trusted-proxies or --builtin-classes; use the same value on all nodes")
	flags.StringSliceVar(&e.endpoints, "demo-endpoints", nil,
		"URLs of all nodes, to which the demos reconnect if their own node fails; they are also accepted as --origin")
}

// Configure implements cmd.Extension.
func (e *demoExtension) Configure(config *holdfast.Config) (cmd.RunningExtension, error) {
	selected, err := selectClasses(config.Classes, e.classes)
	if err != nil {
		return nil, err
	}
	enabled, err := e.enabled(config, len(selected) == len(config.Classes))
	if err != nil {
		return nil, err
	}
	config.Classes = selected
	config.SharedSettings = map[string]string{"builtin-classes": fmt.Sprint(slices.Sorted(maps.Keys(selected)))}
	if !enabled {
		return e.Extension.Configure(config)
	}
	killURL, _ := e.streams.LookupEnv(killURLVariable)
	site, err := demos.New(config.Classes, e.endpoints, killURL)
	if err != nil {
		return nil, fmt.Errorf("--demo-endpoints: %w", err)
	}
	config.Classes = maps.Clone(config.Classes)
	maps.Copy(config.Classes, game.Classes())
	config.Classes["Chat"] = chat.Class()
	config.HTTP.Origins = slices.Concat(config.HTTP.Origins, e.endpoints)
	config.HTTP.DiscloseNodes = e.mode == "on" // loopback clients always learn the names

	running, err := e.Extension.Configure(config)
	if err != nil {
		return nil, err
	}
	workers := config.HTTP.Route
	config.HTTP.Route = func(r *http.Request) http.Handler {
		if handler := workers(r); handler != nil {
			return handler
		}
		return site.Route(r)
	}
	return running, nil
}

func (e *demoExtension) enabled(config *holdfast.Config, allClasses bool) (bool, error) {
	switch e.mode {
	case "on":
		if config.Auth.Enabled() {
			return false, errors.New("--demos on requires --auth none, because the demos do not sign in")
		}
		if !allClasses {
			return false, errors.New("--demos on requires --builtin-classes all, because the demos use those classes")
		}
		return true, nil
	case "off":
		return false, nil
	case "auto":
		return config.Exposure() == "" && !config.Auth.Enabled() && allClasses, nil
	}
	return false, fmt.Errorf("--demos is %q: want on, off or auto", e.mode)
}
