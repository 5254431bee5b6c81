// Package reload keeps values such as certificates and token lists up to date with the files that
// they were read from. It is not a stable API.
//
// Files are polled and compared by content, because timestamps and inodes miss some kinds of
// replacement, such as the symlink swap of a Kubernetes volume. New content must be seen twice in a
// row, in case the first poll caught a partial update. Invalid content never replaces a valid value.
package reload
