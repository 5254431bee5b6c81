package command

import (
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast"
)

// IOStreams are what a command has of its process.
type IOStreams struct {
	LookupEnv func(name string) (string, bool)
	Stdin     io.Reader // what a command is given; nil: nothing
	Stdout    io.Writer // what was asked for
	Stderr    io.Writer // log and errors
	Die       func()    // ends the process at once; does not return

	platform holdfast.Platform // see OnPlatform
}

// OnPlatform returns surroundings in which parts of a node's machine are replaced. Only the module's own commands can
// say so: it is how chaos has disks, clocks and networks fail.
func OnPlatform(s IOStreams, platform holdfast.Platform) IOStreams {
	s.platform = platform
	return s
}

// PlatformOf returns the platform of OnPlatform; the zero value is the real machine.
func PlatformOf(s IOStreams) holdfast.Platform { return s.platform }

// UsageError is a mistake in how the command was called.
type UsageError struct{ err error }

// Error implements error.
func (e *UsageError) Error() string { return e.err.Error() }

// Unwrap returns the mistake.
func (e *UsageError) Unwrap() error { return e.err }

// NoArgs refuses arguments, as a mistake of usage.
func NoArgs(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) == 0:
		return nil
	case !cmd.HasSubCommands():
		return Usage(fmt.Errorf("%s takes no argument, and got %q", cmd.Name(), args[0]))
	}
	err := fmt.Errorf("there is no command %q", args[0])
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		err = fmt.Errorf("%w; is it %s?", err, strings.Join(near, " or "))
	}
	return Usage(err)
}

// CheckAddress refuses what is not HOST:PORT.
func CheckAddress(flag, address string) error {
	_, port, err := net.SplitHostPort(address)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return fmt.Errorf("--%s is %q: want HOST:PORT, as 127.0.0.1:8080: %w", flag, address, err)
	}
	return nil
}

// CheckRange refuses what is not within least and most.
func CheckRange[T int | int64 | time.Duration](flag string, value, least, most T) error {
	if value < least || value > most {
		return fmt.Errorf("--%s is %v: want %v to %v", flag, value, least, most)
	}
	return nil
}

// EnvironmentName returns the environment variable that stands for a flag.
func EnvironmentName(flag string) string {
	return "HOLDFAST_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// Usage makes an error a mistake in how the command was called.
func Usage(err error) error { return &UsageError{err} }
