// Package problem maps errors to HTTP error responses. It is not a stable API.
//
// One table gives each error its status, code and message for clients, and its encoding between
// nodes. The package also declares the transport's own errors.
package problem
