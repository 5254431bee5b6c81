// Package adminapi implements the endpoints of the admin API, which docs/operations/operating.md describes.
// Package transport/admin provides the listener, authentication and response types.
package adminapi
