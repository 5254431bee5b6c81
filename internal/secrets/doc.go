// Package secrets encrypts the secrets of JavaScript projects with keys that derive from the cluster key.
// It is separate from package deployments because a restore, which knows no JavaScript, changes their key.
package secrets
