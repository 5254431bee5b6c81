// Package loadclient is the HTTP client of the load and chaos tools. It classifies each request as
// successful, rejected or of unknown outcome.
package loadclient
