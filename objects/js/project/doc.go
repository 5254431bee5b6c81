// Package project builds a Wrangler project into a [bundle.Bundle]. It is not a stable API.
//
// [Read] parses wrangler.jsonc, wrangler.json or wrangler.toml, and [Project.Build] bundles the
// sources and their imports with esbuild.
//
//	p, err := project.Read("chat", project.Options{Environment: "staging"})
//	if err != nil { ... } // each error has a file, line and key
//	result, err := p.Build(ctx)
//
// A setting that needs an unsupported feature is an error. A setting that has no effect on a
// self-hosted node produces a warning.
package project
