// Package project builds a Wrangler project into a [bundle.Bundle]. It is not a stable API.
//
// [Read] parses wrangler.jsonc, wrangler.json or wrangler.toml, and [Project.Build] bundles the
// sources and their imports with esbuild.
//
//	p, err := project.Read("chat", project.Options{Environment: "staging"})
//	if err != nil { ... } // each error has a file, line and key
//	result, err := p.Build(ctx)
//
// A project builds whenever possible. An unsupported binding or module produces a warning, and is
// replaced with a placeholder that throws when it is used. [BuildResult.Unsupported] lets the caller
// refuse such a build.
package project
