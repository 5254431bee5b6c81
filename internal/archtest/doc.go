// Package archtest tests that the source tree follows the layering in ARCHITECTURE.md. It reads
// import declarations and compiles none of the packages that it checks.
package archtest
