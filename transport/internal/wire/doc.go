// Package wire implements the encoding and multiplexing of the links between gateways and the owners
// of objects. Socket links are described in ../../relay/DESIGN.md, and request links in
// ../../forward/DESIGN.md.
package wire
