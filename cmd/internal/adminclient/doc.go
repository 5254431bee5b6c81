// Package adminclient is an HTTP client for a node's admin API.
package adminclient
