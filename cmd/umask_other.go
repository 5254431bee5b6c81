//go:build !unix

package cmd

func restrictUmask() {}
