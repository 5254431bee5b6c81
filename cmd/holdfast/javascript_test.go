package main

import (
	"flag"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects"
	"github.com/holdfast-dev/holdfast/objects/js"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/suite"
)

var upstream = flag.String("upstream", "",
	"directory of the third-party project that defined the built-in classes' protocol; the suite runs on it in place of our TypeScript")

// suiteBundle builds the project that the conformance suite runs on. Its Worker serves all seven
// classes under /api/objects.
func suiteBundle(t *testing.T) *bundle.Bundle {
	t.Helper()
	if *upstream == "" {
		return example(t, "typescript")
	}
	// The upstream project binds and routes only three of its classes.
	b := buildProject(t, *upstream)
	b.Objects, b.Migrations, b.SourceMap = nil, nil, nil
	for _, class := range slices.Sorted(maps.Keys(objects.Classes())) {
		b.Objects = append(b.Objects, bundle.Binding{Name: class, Class: class})
	}
	b.Modules = append(b.Modules, bundle.Module{Name: "router.js", Kind: bundle.ModuleJS, Body: []byte(`export * from "./` + b.Main + `";
		export default { fetch(request, env) {
			const [, origin, binding, name, rest] = request.url.match(/^(.*?)\/api\/objects\/(\w+)\/([^/?]+)(.*)$/);
			return env[binding].getByName(name).fetch(origin + rest, request);
		} }`)})
	b.Main = "router.js"
	return b
}

func loadClasses(t *testing.T, b *bundle.Bundle) map[string]actor.Class {
	t.Helper()
	runtime := js.New(js.Config{VMs: 1})
	t.Cleanup(runtime.Close)
	script, err := runtime.Load(t.Context(), b, js.LoadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return script.Classes()
}

// upstreamFailures lists the test cases that the project given with -upstream fails on every
// runtime. They are grouped by cause.
func upstreamFailures() map[string][]string {
	return map[string][]string{
		"input is not validated": {
			"UserSession/invalid input", "ChatRoom/invalid input", "GameSession/invalid moves", "CoordinationService/invalid lock requests",
			"CoordinationService/invalid queue requests", "EventStore/invalid events", "EventStore/snapshots",
			"EventStore/expected version",
		},
		"client JSON is re-encoded": {
			"UserSession/data is preserved", "ChatRoom/sockets", "ChatRoom/text is preserved", "GameSession/chat",
			"EventStore/events are preserved",
		},
		"state is not reloaded on activation": {
			"Counter/restart", "Counter/eviction", "ChatRoom/messages expire", "CoordinationService/queues after a restart",
			"EventStore/projections after a restart",
		},
		"nothing expires":                     {"UserSession/expiry", "UserSession/reading is activity", "CoordinationService/locks expire"},
		"the history is limited to 2 MiB":     {"ChatRoom/huge messages", "ChatRoom/large messages"},
		"disconnects are not broadcast":       {"ChatRoom/leaving", "ChatRoom/hibernation"},
		"a reconnect changes the turn":        {"GameSession/a player leaves and another joins", "GameSession/X reconnects", "GameSession/restart", "GameSession/hibernation"},
		"a finished game admits more players": {"GameSession/a finished game is full"},
		"names are not percent-decoded":       {"CoordinationService/keys of locks", "CoordinationService/names of queues"},
		"falsy items are rejected":            {"CoordinationService/items are preserved", "CoordinationService/long queue"},
		"fencing is not implemented":          {"CoordinationService/fencing tokens"},
		"fetch calls an undefined method":     {"DocumentEditor/"},
	}
}

// CI does not have the upstream project, so nothing else notices if a listed case is renamed.
func TestUpstreamFailuresExist(t *testing.T) {
	cases := suite.Cases()
	for _, prefixes := range upstreamFailures() {
		for _, prefix := range prefixes {
			if !slices.ContainsFunc(cases, func(c suite.Case) bool { return strings.HasPrefix(c.Name, prefix) }) {
				t.Errorf("the suite has no case %q", prefix)
			}
		}
	}
}

// Runs the conformance suite on the TypeScript classes, on a single node in virtual time.
func TestJavaScriptSuiteInBubble(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a node and a VM for each case")
	}
	b := suiteBundle(t)
	for _, c := range suite.Cases() {
		t.Run(c.Name, func(t *testing.T) {
			skipUpstreamFailure(t, c.Name)
			synctest.Test(t, func(t *testing.T) {
				classes := loadClasses(t, b) // load these first, so that cleanup closes the node before the VMs
				m := newMemNode(t)
				m.cfg.Classes = classes
				m.start()
				c.Run(t, suite.Target{
					URL:     func() string { return m.url },
					Dial:    m.network.Dial,
					Elapse:  time.Sleep,
					Restart: m.restart,
				})
			})
		})
	}
}

func skipUpstreamFailure(t *testing.T, test string) {
	t.Helper()
	if *upstream == "" {
		return
	}
	for reason, names := range upstreamFailures() {
		if slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(test, name) }) {
			t.Skip(reason)
		}
	}
}
