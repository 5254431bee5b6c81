// Package objectclient sends requests to objects from inside a node's process. It serves the
// embedding program and the admin API; network clients go through package transport.
package objectclient
