// Package assets serves the static files of a project, following Cloudflare's rules for HTML paths,
// redirects and not-found pages.
package assets
