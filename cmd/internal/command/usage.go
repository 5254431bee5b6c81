package command

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast"
)

// Streams has the fields of cmd.IOStreams, which converts to it.
type Streams struct {
	LookupEnv func(name string) (string, bool)
	Stdin     io.Reader
	Stdout    io.Writer
	Stderr    io.Writer
	Die       func()
}

// UsageError reports invalid flags or arguments.
type UsageError struct{ err error }

// Error implements error.
func (e *UsageError) Error() string { return e.err.Error() }

// Unwrap returns the underlying error.
func (e *UsageError) Unwrap() error { return e.err }

// NoArgs returns a usage error if there are any arguments.
func NoArgs(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) == 0:
		return nil
	case !cmd.HasSubCommands():
		return Usage(fmt.Errorf("%s takes no arguments, got %q", cmd.Name(), args[0]))
	}
	err := fmt.Errorf("unknown command %q", args[0])
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		err = fmt.Errorf("%w; did you mean %s?", err, strings.Join(near, " or "))
	}
	return Usage(err)
}

// SplitAtDash returns the arguments before and after "--".
func SplitAtDash(cmd *cobra.Command, args []string) (before, after []string) {
	n := cmd.ArgsLenAtDash()
	if n < 0 {
		n = len(args)
	}
	return args[:n:n], args[n:]
}

// CheckAddress returns an error unless address has the form HOST:PORT.
func CheckAddress(flag, address string) error {
	_, port, err := net.SplitHostPort(address)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return fmt.Errorf("--%s is %q: want HOST:PORT, such as 127.0.0.1:8080: %w", flag, address, err)
	}
	return nil
}

// CheckRange returns an error unless least <= value <= most.
func CheckRange[T int | int64 | time.Duration](flag string, value, least, most T) error {
	if value < least || value > most {
		return fmt.Errorf("--%s is %v: want %v to %v", flag, value, least, most)
	}
	return nil
}

// EnvironmentName returns the environment variable for a flag.
func EnvironmentName(flag string) string {
	return "HOLDFAST_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// Usage wraps err in a UsageError.
func Usage(err error) error { return &UsageError{err} }

// FindFieldError returns the error about a field among the errors of holdfast.Config.Validate, or nil.
func FindFieldError(err error, field string) *holdfast.FieldError {
	if several, ok := err.(interface{ Unwrap() []error }); ok {
		for _, part := range several.Unwrap() {
			if found := FindFieldError(part, field); found != nil {
				return found
			}
		}
	}
	if invalid, ok := errors.AsType[*holdfast.FieldError](err); ok && invalid.Field == field {
		return invalid
	}
	return nil
}
