// Package admin serves a node's admin listener: health checks, metrics, operations, profiles and
// the web console. It is not a stable API.
//
// Health checks, metrics and the console's files need no authentication. Operations and profiles
// require an admin token that has their role. If no token is configured, they are served only if the
// listener is bound to loopback. Requests that change the cluster or access data are written to an
// audit log.
package admin
