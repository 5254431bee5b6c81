package web

import (
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/collate"
	"golang.org/x/text/language"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// intlAPI provides the host functions of Intl.
type intlAPI struct {
	vm        *engine.VM
	collators map[string]*collate.Collator
}

func (a intlAPI) functions() map[string]engine.HostFunction {
	return map[string]engine.HostFunction{
		"timeZone": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			zone, err := zoneOf(arg(args, 0).Text())
			if err != nil {
				return engine.Undefined(), err
			}
			return a.vm.String(zone.String()), nil
		},
		"zoneAt": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			zone, err := zoneOf(arg(args, 0).Text())
			if err != nil {
				return engine.Undefined(), err
			}
			name, offset := time.UnixMilli(arg(args, 1).Int()).In(zone).Zone()
			return a.vm.Array(engine.Number(float64(offset)), a.vm.String(name)), nil
		},
		"locale": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			name := arg(args, 0).Text()
			tag, err := language.Parse(name)
			if err != nil || strings.Contains(name, "_") {
				return engine.Undefined(), engine.RangeError("Incorrect locale information provided: %s", name)
			}
			return a.vm.String(tag.String()), nil
		},
		"fixed": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return a.vm.String(formatFixed(arg(args, 0).Float(), int(arg(args, 1).Int()))), nil
		},
		"collate": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			c := a.collator(arg(args, 2).Text(), arg(args, 3).Text(), arg(args, 4).Truthy())
			return engine.Number(float64(c.CompareString(arg(args, 0).Text(), arg(args, 1).Text()))), nil
		},
	}
}

// zoneOf loads an IANA time zone. The machine's local zone is not available.
func zoneOf(name string) (*time.Location, error) {
	if strings.EqualFold(name, "UTC") || strings.EqualFold(name, "GMT") || name == "" {
		return time.UTC, nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil || name == "Local" {
		return nil, engine.RangeError("Invalid time zone specified: %s", name)
	}
	return zone, nil
}

// formatFixed formats f with the given number of decimals. It rounds the shortest decimal
// representation half up, so 1.005 becomes 1.01.
func formatFixed(f float64, digits int) string {
	text := strconv.FormatFloat(f, 'f', -1, 64)
	whole, fraction, _ := strings.Cut(text, ".")
	if len(fraction) <= digits {
		return strconv.FormatFloat(f, 'f', digits, 64)
	}
	up := fraction[digits] >= '5'
	number := []byte(whole + fraction[:digits])
	for i := len(number) - 1; up && i >= 0; i-- {
		if up = number[i] == '9'; up {
			number[i] = '0'
			continue
		}
		number[i]++
	}
	if up {
		number = append([]byte{'1'}, number...)
	}
	if digits == 0 {
		return string(number)
	}
	return string(number[:len(number)-digits]) + "." + string(number[len(number)-digits:])
}

// maxCollators limits the collators that a VM keeps.
const maxCollators = 32

// collator returns a collator. Collators are cached because they are expensive to create.
func (a intlAPI) collator(locale, sensitivity string, numeric bool) *collate.Collator {
	key := locale + " " + sensitivity + strconv.FormatBool(numeric)
	if c := a.collators[key]; c != nil {
		return c
	}
	var options []collate.Option
	switch sensitivity {
	case "base":
		options = append(options, collate.Loose)
	case "accent":
		options = append(options, collate.IgnoreCase)
	case "case":
		options = append(options, collate.IgnoreDiacritics)
	}
	if numeric {
		options = append(options, collate.Numeric)
	}
	if len(a.collators) == maxCollators {
		clear(a.collators)
	}
	a.collators[key] = collate.New(language.Make(locale), options...)
	return a.collators[key]
}
