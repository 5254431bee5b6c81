package bundle

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"
)

// Validate checks names, modules, bindings and settings, and returns all errors joined. It does not
// parse the code.
func (b *Bundle) Validate() error {
	errs := []error{checkName("script", b.Script), b.checkModules(), b.checkBindings(), b.Assets.check()}
	if _, err := time.Parse(time.DateOnly, b.CompatibilityDate); err != nil {
		errs = append(errs, fmt.Errorf("invalid compatibility date %q: want YYYY-MM-DD", b.CompatibilityDate))
	}
	if !slices.IsSorted(b.Flags) {
		errs = append(errs, errors.New("the flags are not sorted"))
	}
	if b.CPUMillis < 0 {
		errs = append(errs, fmt.Errorf("CPU limit of %d ms is negative", b.CPUMillis))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("bundle: %w", err)
	}
	return nil
}

func (b *Bundle) checkModules() error {
	seen := make(map[string]ModuleKind, len(b.Modules))
	for _, m := range b.Modules {
		switch m.Kind {
		case ModuleJS, ModuleText, ModuleData:
		default:
			return fmt.Errorf("module %q has the unknown kind %q", m.Name, m.Kind)
		}
		if _, duplicate := seen[m.Name]; duplicate || m.Name == "" {
			return fmt.Errorf("empty or duplicate module name %q", m.Name)
		}
		seen[m.Name] = m.Kind
	}
	if seen[b.Main] != ModuleJS {
		return fmt.Errorf("the main module %q is missing or is not JavaScript", b.Main)
	}
	return nil
}

func (b *Bundle) checkBindings() error {
	seen := make(map[string]bool, len(b.Objects)+len(b.Vars)+1)
	var errs []error
	if b.Assets != nil && b.Assets.Binding != "" {
		seen[b.Assets.Binding] = true
		errs = append(errs, checkIdentifier("binding", b.Assets.Binding))
	}
	for _, o := range b.Objects {
		if seen[o.Name] {
			errs = append(errs, fmt.Errorf("duplicate binding name %q", o.Name))
		}
		seen[o.Name] = true
		errs = append(errs, checkIdentifier("binding", o.Name), checkIdentifier("class", o.Class))
	}
	for name, value := range b.Vars {
		if seen[name] {
			errs = append(errs, fmt.Errorf("duplicate binding name %q", name))
		}
		if !json.Valid(value) {
			errs = append(errs, fmt.Errorf("the value of %s is not valid JSON", name))
		}
	}
	return errors.Join(errs...)
}

// checkName accepts names that are safe in URLs and file names.
func checkName(what, name string) error {
	if !regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_-]{0,62}$`).MatchString(name) {
		return fmt.Errorf("%s name %q: want 1 to 63 letters, digits, - and _, not starting with -", what, name)
	}
	return nil
}

// checkIdentifier accepts ASCII JavaScript identifiers.
func checkIdentifier(what, name string) error {
	if !regexp.MustCompile(`^[A-Za-z_$][A-Za-z0-9_$]{0,127}$`).MatchString(name) {
		return fmt.Errorf("%s %q: want an identifier of at most 128 letters, digits, _ and $", what, name)
	}
	return nil
}
