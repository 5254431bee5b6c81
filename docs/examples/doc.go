// Package examples contains the programs from which the documentation takes its Go code. Its tests
// check the documentation's code blocks, identifiers, limits and links.
package examples
