package project

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// settings are the supported keys of a configuration file.
type settings struct {
	Name                  string                     `json:"name"`
	Main                  string                     `json:"main"`
	CompatibilityDate     string                     `json:"compatibility_date"`
	CompatibilityFlags    []string                   `json:"compatibility_flags"`
	DurableObjects        durableObjectSettings      `json:"durable_objects"`
	KVNamespaces          []kvBinding                `json:"kv_namespaces"`
	D1Databases           []d1Binding                `json:"d1_databases"`
	Services              []serviceBinding           `json:"services"`
	WorkersDev            *bool                      `json:"workers_dev"`
	Assets                *assetSettings             `json:"assets"`
	Migrations            []migration                `json:"migrations"`
	Vars                  map[string]json.RawMessage `json:"vars"`
	Routes                routeList                  `json:"routes"`
	Route                 route                      `json:"route"`
	Triggers              triggers                   `json:"triggers"`
	Limits                limits                     `json:"limits"`
	Build                 buildCommand               `json:"build"`
	Rules                 []moduleRule               `json:"rules"`
	NoBundle              bool                       `json:"no_bundle"`
	FindAdditionalModules *bool                      `json:"find_additional_modules"`
	PreserveFileNames     bool                       `json:"preserve_file_names"`
	BaseDir               string                     `json:"base_dir"`
	Define                map[string]string          `json:"define"`
	Alias                 map[string]string          `json:"alias"`
	TSConfig              string                     `json:"tsconfig"`
	JSXFactory            string                     `json:"jsx_factory"`
	JSXFragment           string                     `json:"jsx_fragment"`
	Minify                bool                       `json:"minify"`
	KeepNames             *bool                      `json:"keep_names"`
}

type durableObjectSettings struct {
	Bindings []binding `json:"bindings"`
}

type binding struct {
	Name        string `json:"name"`
	ClassName   string `json:"class_name"`
	ScriptName  string `json:"script_name"`
	Environment string `json:"environment"`
	VM          string `json:"vm"` // a Holdfast extension: "object" or "shared"
}

type serviceBinding struct {
	Binding     string          `json:"binding"`
	Service     string          `json:"service"`
	Environment string          `json:"environment"`
	Entrypoint  string          `json:"entrypoint"`
	Props       json.RawMessage `json:"props"`

	// These keys concern Wrangler's previews, and are ignored.
	Remote             bool `json:"remote"`
	ExperimentalRemote bool `json:"experimental_remote"`
}

type assetSettings struct {
	Directory   string       `json:"directory"`
	Binding     string       `json:"binding"`
	HTML        string       `json:"html_handling"`
	NotFound    string       `json:"not_found_handling"`
	WorkerFirst pathPatterns `json:"run_worker_first"`
}

type pathPatterns []string

// UnmarshalJSON accepts a list of patterns or a boolean. The value true matches every path.
func (p *pathPatterns) UnmarshalJSON(data []byte) error {
	var all bool
	if json.Unmarshal(data, &all) != nil {
		return json.Unmarshal(data, (*[]string)(p))
	}
	if *p = nil; all {
		*p = pathPatterns{"/*"}
	}
	return nil
}

type migration struct {
	Tag              string            `json:"tag"`
	NewClasses       []string          `json:"new_classes"`
	NewSQLiteClasses []string          `json:"new_sqlite_classes"`
	RenamedClasses   []classRename     `json:"renamed_classes"`
	DeletedClasses   []string          `json:"deleted_classes"`
	Transferred      []json.RawMessage `json:"transferred_classes"`
}

type classRename struct {
	From string `json:"from"`
	To   string `json:"to"`
}

type triggers struct {
	Crons []string `json:"crons"`
}

type limits struct {
	CPUMillis   int `json:"cpu_ms"`
	Subrequests int `json:"subrequests"`
}

type buildCommand struct {
	Command  string          `json:"command"`
	Dir      string          `json:"cwd"`
	WatchDir json.RawMessage `json:"watch_dir"` // a string or a list of strings
}

// route is a URL pattern that selects the Worker's requests.
type route struct {
	Pattern string
}

type routeList []route

// UnmarshalJSON accepts a string, or a table with the key "pattern".
func (r *route) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, &r.Pattern) == nil {
		return nil
	}
	var table struct {
		Pattern string `json:"pattern"`
	}
	if err := json.Unmarshal(data, &table); err != nil || table.Pattern == "" {
		return errors.New("want a pattern such as example.com/chat/*, or a table with the key pattern")
	}
	r.Pattern = table.Pattern
	return nil
}

// environments returns the sections under the key "env".
func (d *configFile) environments() map[string]any {
	environments, _ := d.root["env"].(map[string]any)
	return environments
}

// keysFor returns the keys in effect in an environment, or at the top level if the name is empty.
func (d *configFile) keysFor(environment string) (map[string]any, error) {
	keys := maps.Clone(d.root)
	delete(keys, "env")
	if environment == "" {
		return keys, nil
	}
	own, ok := d.environments()[environment].(map[string]any)
	if !ok {
		return nil, fmt.Errorf("%s has no environment %q; it has %s", d.file, environment, environmentNames(d.environments()))
	}
	for _, key := range nonInheritedKeys() {
		delete(keys, key)
	}
	maps.Copy(keys, own)
	if _, named := own["name"]; !named {
		keys["name"] = fmt.Sprint(d.root["name"], "-", environment)
	}
	return keys, nil
}

// decodeSettings decodes the result of keysFor.
func (d *configFile) decodeSettings(keys map[string]any) (settings, error) {
	data, err := json.Marshal(keys)
	if err != nil {
		return settings{}, fmt.Errorf("%s: %w", d.file, err)
	}
	var s settings
	if err := json.Unmarshal(data, &s); err != nil {
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			return settings{}, d.errorAt(wrong.Field, "got %s, want %s", wrong.Value, wrong.Type)
		}
		return settings{}, fmt.Errorf("%s: %w", d.file, err)
	}
	return s, nil
}

func environmentNames(environments map[string]any) string {
	if len(environments) == 0 {
		return "none"
	}
	return strings.Join(slices.Sorted(maps.Keys(environments)), ", ")
}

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
		{on: "nodejs_compat", off: "no_nodejs_compat", since: "2026-08-04"},
	}
}

// enabledFlags returns the sorted enabled flags, and a warning for each unsupported flag.
func enabledFlags(date string, named []string) (enabled, warnings []string, err error) {
	day, err := time.Parse(time.DateOnly, date)
	if err != nil {
		return nil, nil, fmt.Errorf("%q is not a date in the format YYYY-MM-DD", date)
	}
	known := map[string]bool{"nodejs_compat_v2": true}
	if slices.Contains(named, "nodejs_compat_v2") {
		named = append(slices.Clone(named), "nodejs_compat")
	}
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
