// Package auth authenticates the clients of the public listener and decides what they may access.
// It is not a stable API; package holdfast exports the types that programs need.
//
// A [Service] verifies JSON Web Tokens and API keys, or asks a custom [Authenticator]. It then checks
// the revocation list and the rules, and returns a [Grant]. A WebSocket keeps its Grant, which is
// checked again when it expires and whenever the rules, keys or revocations change.
//
// A Service also issues tokens, to guests and for the embedding program. That takes no state: a guest's
// subject is a hash of its secret, and the signing key derives from a secret that the nodes share.
//
// Only the node that receives a client's connection sees the credential. Other nodes receive the
// resulting actor.Identity over the authenticated peer link. docs/operations/security.md has the
// threat model, and DESIGN.md lists the attacks that the tests carry out.
package auth
