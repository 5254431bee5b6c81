//go:build unix

package cmd

import "golang.org/x/sys/unix"

// restrictUmask makes new files accessible only to the current user.
func restrictUmask() { unix.Umask(0o077) }
