package bundle

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Bundle is a built project. It must not be modified after it is built, because VMs read it
// concurrently.
type Bundle struct {
	// Script is the project's name, used by operators and in bindings of other scripts.
	Script string `json:"script"`
	// Main is the name of the module whose exports are the Worker and the classes.
	Main string `json:"main"`
	// Modules holds Main and every module that it imports.
	Modules []Module `json:"modules"`
	// SourceMap is an optional version 3 source map for Main.
	SourceMap json.RawMessage `json:"sourceMap,omitempty"`

	// CompatibilityDate selects the runtime behavior that the code expects, as YYYY-MM-DD.
	CompatibilityDate string `json:"compatibilityDate"`
	// Flags are the enabled compatibility flags, sorted, including those implied by the date.
	Flags []string `json:"flags,omitempty"`

	// Objects are the durable object bindings.
	Objects []Binding `json:"objects,omitempty"`
	// Stores are the bindings to KV namespaces and D1 databases.
	Stores []Store `json:"stores,omitempty"`
	// Services are the bindings to Workers.
	Services []Service `json:"services,omitempty"`
	// Vars holds the variables that the script sees in env, as JSON values.
	Vars map[string]json.RawMessage `json:"vars,omitempty"`
	// Assets are the static files served with the script, or nil.
	Assets *Assets `json:"assets,omitempty"`
	// Migrations record how classes were created, renamed and deleted, oldest first.
	Migrations []Migration `json:"migrations,omitempty"`
	// Routes are URL patterns, such as example.com/chat/*, that select the Worker's requests. If
	// there are none, the Worker receives every request.
	Routes []string `json:"routes,omitempty"`
	// Private keeps clients from the Worker, the static files and the classes. Only bindings and cron
	// triggers reach them.
	Private bool `json:"private,omitempty"`
	// Crons are the cron expressions on which the Worker's scheduled handler runs; see NextCron.
	Crons []string `json:"crons,omitempty"`
	// CPUMillis limits the execution time of an event. Zero means the node's default.
	CPUMillis int `json:"cpuMillis,omitempty"`
}

// ModuleKind determines the result of importing a module.
type ModuleKind string

// Kinds of modules.
const (
	ModuleJS   ModuleKind = "js"   // an ES module
	ModuleText ModuleKind = "text" // a string, as the default export
	ModuleData ModuleKind = "data" // an ArrayBuffer, as the default export
)

// Module is one module of a bundle.
type Module struct {
	Name string     `json:"name"` // the import specifier
	Kind ModuleKind `json:"kind"`
	Body []byte     `json:"body"`
}

// NativeScript is the value of Binding.Script for a Go class that is compiled into the node.
const NativeScript = "holdfast:native"

// Binding makes a durable object class available in env.
type Binding struct {
	Name  string `json:"name"`
	Class string `json:"class"`
	// Script names the script that defines the class. It is empty for a class of this script, and
	// [NativeScript] for a Go class.
	Script string `json:"script,omitempty"`
	// OwnVM gives each object of the class a VM of its own.
	OwnVM bool `json:"ownVM,omitempty"`
}

// Migration is one step in the history of a script's classes. It is applied once.
type Migration struct {
	Tag     string        `json:"tag"`
	New     []string      `json:"new,omitempty"`
	Renamed []ClassRename `json:"renamed,omitempty"`
	Deleted []string      `json:"deleted,omitempty"`
}

// ClassRename renames a class. Its objects keep their IDs and their storage.
type ClassRename struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// HasFlag reports whether a compatibility flag is enabled.
func (b *Bundle) HasFlag(flag string) bool {
	_, found := slices.BinarySearch(b.Flags, flag)
	return found
}

// CPULimit returns CPUMillis as a duration.
func (b *Bundle) CPULimit() time.Duration { return time.Duration(b.CPUMillis) * time.Millisecond }

// Classes returns the sorted names of the classes that Main must export. A class is required if a
// binding to this script names it, or if a migration created it and none deleted it.
func (b *Bundle) Classes() []string {
	var classes []string
	for _, m := range b.Migrations {
		classes = append(classes, m.New...)
		for _, r := range m.Renamed {
			classes = append(remove(classes, r.From), r.To)
		}
		for _, name := range m.Deleted {
			classes = remove(classes, name)
		}
	}
	for _, o := range b.Objects {
		if o.Script == "" || o.Script == b.Script {
			classes = append(classes, o.Class)
		}
	}
	slices.Sort(classes)
	return slices.Compact(classes)
}

// IDNames maps each class to the name from which its object IDs are derived. That name is fixed
// when the class is created, so a renamed class keeps its objects, while a class that is deleted
// and created again starts empty. The names are computed from the migrations, which must therefore
// be append-only.
func (b *Bundle) IDNames() map[string]string {
	names := make(map[string]string)
	generations := make(map[string]int)
	create := func(class string) {
		if names[class] != "" {
			return
		}
		names[class] = b.Script + "/" + class
		if generations[class]++; generations[class] > 1 {
			names[class] += "." + strconv.Itoa(generations[class])
		}
	}
	for _, m := range b.Migrations {
		for _, class := range m.New {
			create(class)
		}
		for _, r := range m.Renamed {
			create(r.From)
			names[r.To] = names[r.From]
			delete(names, r.From)
		}
		for _, class := range m.Deleted {
			delete(names, class)
		}
	}
	for _, class := range b.Classes() {
		create(class)
	}
	return names
}

func remove(names []string, name string) []string {
	return slices.DeleteFunc(names, func(n string) bool { return n == name })
}

// Sources returns the original source files, keyed by their names in stack traces. If the source
// map does not include them, it returns the JavaScript modules.
func (b *Bundle) Sources() map[string]string {
	var mapped struct {
		Names []string `json:"sources"`
		Texts []string `json:"sourcesContent"`
	}
	sources := make(map[string]string)
	if json.Unmarshal(b.SourceMap, &mapped) == nil && len(mapped.Names) == len(mapped.Texts) {
		for i, name := range mapped.Names {
			sources[name] = mapped.Texts[i]
		}
		return sources
	}
	for _, m := range b.Modules {
		if m.Kind == ModuleJS {
			sources[m.Name] = string(m.Body)
		}
	}
	return sources
}

// Assets are the static files of a project.
type Assets struct {
	// Binding is the name under which the files are available in env, or empty.
	Binding string `json:"binding,omitempty"`
	// HTML and NotFound are Wrangler's html_handling and not_found_handling settings.
	HTML     string `json:"html"`
	NotFound string `json:"notFound"`
	// WorkerFirst lists path patterns, such as /api/*, that go to the Worker even if a file
	// matches. Paths that match a pattern starting with ! never go to the Worker.
	WorkerFirst []string    `json:"workerFirst,omitempty"`
	Files       []AssetFile `json:"files"`
}

// AssetFile is a static file.
type AssetFile struct {
	Path string `json:"path"` // absolute, starting with /
	Type string `json:"type"` // the Content-Type header
	Body []byte `json:"body"`
}

// Values of Assets.HTML, which determine the URL paths of HTML files.
const (
	HTMLAutoSlash  = "auto-trailing-slash"  // foo.html is /foo, and foo/index.html is /foo/
	HTMLForceSlash = "force-trailing-slash" // foo.html and foo/index.html are both served at /foo/
	HTMLDropSlash  = "drop-trailing-slash"  // foo.html and foo/index.html are both served at /foo
	HTMLNone       = "none"                 // the path is the file name
)

// Values of Assets.NotFound, which determine the response when no file matches.
const (
	NotFoundNone = "none"                    // the Worker responds
	NotFoundPage = "404-page"                // the nearest 404.html
	NotFoundApp  = "single-page-application" // index.html
)

func (a *Assets) check() error {
	if a == nil {
		return nil
	}
	var errs []error
	if want := []string{HTMLAutoSlash, HTMLForceSlash, HTMLDropSlash, HTMLNone}; !slices.Contains(want, a.HTML) {
		errs = append(errs, fmt.Errorf("assets: html_handling is %q: want %s", a.HTML, strings.Join(want, ", ")))
	}
	if want := []string{NotFoundNone, NotFoundPage, NotFoundApp}; !slices.Contains(want, a.NotFound) {
		errs = append(errs, fmt.Errorf("assets: not_found_handling is %q: want %s", a.NotFound, strings.Join(want, ", ")))
	}
	for _, f := range a.Files {
		if !strings.HasPrefix(f.Path, "/") {
			errs = append(errs, fmt.Errorf("assets: the path %q does not begin with /", f.Path))
		}
	}
	return errors.Join(errs...)
}

// Validate checks names, modules, bindings and settings, and returns all errors joined. It does not
// parse the code.
func (b *Bundle) Validate() error {
	errs := []error{checkName("script", b.Script), b.checkModules(), b.checkBindings(), b.Assets.check(), b.checkCrons()}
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
	declare := func(name string) {
		if seen[name] {
			errs = append(errs, fmt.Errorf("duplicate binding name %q", name))
		}
		seen[name] = true
	}
	for _, o := range b.Objects {
		declare(o.Name)
		errs = append(errs, checkIdentifier("binding", o.Name), checkIdentifier("class", o.Class))
	}
	for _, s := range b.Stores {
		declare(s.Binding)
		errs = append(errs, s.check())
	}
	for _, s := range b.Services {
		declare(s.Binding)
		errs = append(errs, s.check())
	}
	for name, value := range b.Vars {
		declare(name)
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

func checkIdentifier(what, name string) error {
	if !regexp.MustCompile(`^[A-Za-z_$][A-Za-z0-9_$]{0,127}$`).MatchString(name) {
		return fmt.Errorf("%s %q: want an identifier of at most 128 letters, digits, _ and $", what, name)
	}
	return nil
}
