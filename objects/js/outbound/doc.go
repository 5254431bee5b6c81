// Package outbound provides the HTTP transport behind JavaScript's fetch and WebSocket. It is not
// a stable API.
//
// The transport prevents server-side request forgery (SSRF). Scripts often fetch URLs supplied by
// their users, who could otherwise reach the private network, the admin listener or a cloud
// metadata service. The IP address of every connection is checked at dial time, which also covers
// redirects and DNS rebinding.
package outbound
