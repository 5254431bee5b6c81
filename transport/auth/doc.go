// Package auth authenticates the clients of the public listener and decides what they may access.
// It is not a stable API; package holdfast exports the types that programs need.
//
// A [Service] verifies JSON Web Tokens and API keys, or asks a custom [Authenticator]. It then checks
// the revocation list and the rules, and returns a [Grant]. A WebSocket keeps its Grant, which is
// checked again when it expires and whenever the rules, keys or revocations change.
//
// Only the node that receives a client's connection sees the credential. Other nodes receive the
// resulting actor.Identity over the authenticated peer link. docs/operations/security.md has the
// threat model, and DESIGN.md lists the attacks that the tests carry out.
package auth
