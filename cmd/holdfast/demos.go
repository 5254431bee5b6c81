package main

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"

	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/javascript"
	"github.com/holdfast-dev/holdfast/objects/demos"
	"github.com/holdfast-dev/holdfast/objects/demos/arena"
)

// extend adds JavaScript support and the demos to the program.
func extend(p cmd.Program, s cmd.IOStreams) cmd.Extension {
	return &demoExtension{Extension: javascript.Extend(p, s)}
}

// demoExtension adds the demos to another extension, whose middleware takes precedence.
type demoExtension struct {
	cmd.Extension

	mode      string // on, off or auto
	endpoints []string
}

// AddFlags implements cmd.Extension.
func (e *demoExtension) AddFlags(flags *pflag.FlagSet) {
	e.Extension.AddFlags(flags)
	flags.StringVar(&e.mode, "demos", "auto",
		"serve the demos at /: on, off, or auto, which is on for a loopback --http without authentication, "+
			"--public-host or --trusted-proxies; use the same value on all nodes")
	flags.StringSliceVar(&e.endpoints, "demo-endpoints", nil,
		"URLs of all nodes, to which the demos reconnect if their own node fails; they are also accepted as --origin")
}

// Configure implements cmd.Extension.
func (e *demoExtension) Configure(config *holdfast.Config) (cmd.RunningExtension, error) {
	enabled, err := e.enabled(config)
	if err != nil {
		return nil, err
	}
	if !enabled {
		return e.Extension.Configure(config)
	}
	site, err := demos.New(config.Classes, e.endpoints)
	if err != nil {
		return nil, fmt.Errorf("--demo-endpoints: %w", err)
	}
	config.Classes = maps.Clone(config.Classes)
	maps.Copy(config.Classes, arena.Classes())
	config.HTTP.Origins = slices.Concat(config.HTTP.Origins, e.endpoints)
	config.HTTP.DiscloseNodes = e.mode == "on" // loopback clients always learn the names

	running, err := e.Extension.Configure(config)
	if err != nil {
		return nil, err
	}
	workers := config.HTTP.Middleware
	config.HTTP.Middleware = func(r *http.Request) http.Handler {
		if handler := workers(r); handler != nil {
			return handler
		}
		return site.Route(r)
	}
	return running, nil
}

func (e *demoExtension) enabled(config *holdfast.Config) (bool, error) {
	switch e.mode {
	case "on":
		if config.Auth.Enabled() {
			return false, errors.New("--demos on requires --auth none, because the demos do not sign in")
		}
		return true, nil
	case "off":
		return false, nil
	case "auto":
		// A public host name or a proxy means that other machines reach even a loopback listener.
		host, _, _ := net.SplitHostPort(config.HTTPAddr)
		loopback := host == "localhost" || net.ParseIP(host).IsLoopback()
		return loopback && !config.Auth.Enabled() && len(config.HTTP.Hosts) == 0 && len(config.HTTP.TrustedProxies) == 0, nil
	}
	return false, fmt.Errorf("--demos is %q: want on, off or auto", e.mode)
}
