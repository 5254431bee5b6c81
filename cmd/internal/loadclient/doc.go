// Package loadclient holds what the load, chaos and maintenance commands need to poll a server.
// Calls to objects use package transport/client.
package loadclient
