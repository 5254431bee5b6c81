// Package wire implements the encoding and multiplexing of socket links, which connect gateways to
// the owners of objects. See ../../relay/DESIGN.md.
package wire
