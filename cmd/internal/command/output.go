package command

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf16"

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

// WriteJSON writes v as indented JSON that is safe to show in a terminal.
func WriteJSON(w io.Writer, v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	_, err = io.WriteString(w, EscapeControls(string(text))+"\n")
	return err
}

// EscapeControls replaces the characters that are not graphic, except for newlines and tabs, with the
// escape sequences of JSON. Package json leaves many of them as they are, including those that
// control a terminal or reorder text. If text is JSON from that package, its value does not change.
func EscapeControls(text string) string {
	var escaped strings.Builder
	for _, r := range text {
		if r == '\n' || r == '\t' || strconv.IsGraphic(r) {
			escaped.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&escaped, `\u%04x`, unit)
		}
	}
	return escaped.String()
}
