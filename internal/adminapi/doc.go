// Package adminapi implements the endpoints of the admin API, which docs/reference/admin-api.md describes.
// Package transport/admin provides the listener, authentication and response types.
package adminapi
