package command

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/pflag"
)

// OutputFlag is the value of --output.
type OutputFlag string

// AddOutput adds --output to flags.
func AddOutput(flags *pflag.FlagSet) *OutputFlag {
	o := new(OutputFlag)
	flags.StringVarP((*string)(o), "output", "o", "table", "output format: table or json")
	return o
}

// Validate returns an error if the format is unknown.
func (o *OutputFlag) Validate() error {
	if *o != "table" && *o != "json" {
		return fmt.Errorf("--output is %q: want table or json", *o)
	}
	return nil
}

// JSON reports whether JSON output is selected.
func (o *OutputFlag) JSON() bool { return *o == "json" }

// To returns a printer that writes to w in the selected format.
func (o *OutputFlag) To(w io.Writer) Printer { return Printer{out: w, JSON: o.JSON()} }

// Printer prints a command's result as text or JSON. Scripts rely on the JSON, so its field names
// must stay stable.
type Printer struct {
	out  io.Writer
	JSON bool
}

// Print encodes value if JSON is selected, and calls text otherwise.
func (p Printer) Print(value any, text func(w io.Writer) error) error {
	if p.JSON {
		return WriteJSON(p.out, value)
	}
	return text(p.out)
}

// Printf encodes value if JSON is selected, and prints the formatted text otherwise.
func (p Printer) Printf(value any, format string, args ...any) error {
	return p.Print(value, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, format, args...)
		return err
	})
}

// WriteJSON writes v as indented JSON.
func WriteJSON(w io.Writer, v any) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(v)
}
