package project

import (
	"fmt"
	"slices"
	"time"
)

// compatFlag is a compatibility flag. It is enabled by default from a compatibility date onwards,
// and can be enabled or disabled by name.
type compatFlag struct {
	on, off string
	since   string // empty if no date enables the flag
}

// compatFlags returns the supported flags, with the dates that Cloudflare uses.
func compatFlags() []compatFlag {
	return []compatFlag{
		{on: "rpc", off: "no_rpc", since: "2024-04-03"},
		{on: "assets_navigation_prefers_asset_serving", off: "assets_navigation_has_no_effect", since: "2025-04-01"},
		{on: "delete_all_deletes_alarm", off: "delete_all_preserves_alarm", since: "2026-02-24"},
		{on: "websocket_standard_binary_type", off: "no_websocket_standard_binary_type", since: "2026-03-17"},
		{on: "web_socket_auto_reply_to_close", off: "web_socket_manual_reply_to_close", since: "2026-04-07"},
		{on: "nodejs_compat", off: "no_nodejs_compat"},
	}
}

// enabledFlags returns the sorted enabled flags, and a warning for each unsupported flag.
func enabledFlags(date string, named []string) (enabled, warnings []string, err error) {
	day, err := time.Parse(time.DateOnly, date)
	if err != nil {
		return nil, nil, fmt.Errorf("%q is not a date in the format YYYY-MM-DD", date)
	}
	known := make(map[string]bool)
	for _, f := range compatFlags() {
		known[f.on], known[f.off] = true, true
		on := f.since != "" && date >= f.since
		on = (on || slices.Contains(named, f.on)) && !slices.Contains(named, f.off)
		if on {
			enabled = append(enabled, f.on)
		}
	}
	if day.After(time.Now().AddDate(0, 0, 1)) {
		return nil, nil, fmt.Errorf("%s is in the future", date)
	}
	for _, name := range named {
		if !known[name] {
			warnings = append(warnings, "compatibility flag "+name+" has no effect here")
		}
	}
	slices.Sort(enabled)
	return enabled, warnings, nil
}
