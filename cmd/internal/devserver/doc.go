// Package devserver runs programs for development. It supervises a cluster of child processes,
// rebuilds a Go module when its sources change, and formats logs for a terminal.
//
// 'holdfast dev' and 'holdfast demo' use it. It does not depend on the JavaScript engine; package
// devscript adds that.
package devserver
