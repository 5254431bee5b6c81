// Package assets serves the static files of a project: pages at the addresses that Cloudflare
// gives them, and what to say when there is none.
package assets
