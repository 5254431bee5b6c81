// Package retry provides the pauses between attempts.
package retry
