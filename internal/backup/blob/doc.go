// Package blob stores immutable files in a directory or in S3-compatible object storage.
package blob
