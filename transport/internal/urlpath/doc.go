// Package urlpath defines the one spelling of a URL path that rules, routers and handlers see.
package urlpath
