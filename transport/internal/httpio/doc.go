// Package httpio wraps the request body and response writer of a request to an object. The public
// and peer servers share it.
package httpio
