// Package field reads and writes the fields of binary formats. Integers are minimal varints, and strings
// are prefixed with their length, so each value has exactly one encoding.
package field
