package cmd

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// openAuditLog returns the destination that --audit-log names, or nil if the flag is empty.
func openAuditLog(path string, stdout io.Writer) (io.Writer, error) {
	switch path {
	case "":
		return nil, nil
	case "-":
		return stdout, nil
	}
	if _, err := appendFile(path).Write(nil); err != nil {
		return nil, fmt.Errorf("--audit-log: %w", err)
	}
	return appendFile(path), nil
}

// appendFile is the path of a private file that is appended to synchronously. The file is opened for
// each write, so it can be rotated at any time without a signal.
type appendFile string

// Write implements io.Writer.
func (path appendFile) Write(p []byte) (int, error) {
	f, err := os.OpenFile(string(path), os.O_WRONLY|os.O_CREATE|os.O_APPEND|os.O_SYNC, 0o600)
	if err != nil {
		return 0, err
	}
	n, err := f.Write(p)
	return n, errors.Join(err, f.Close())
}
