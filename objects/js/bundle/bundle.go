package bundle

import (
	"encoding/json"
	"slices"
	"strconv"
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
	// Vars are the bindings of plain JSON values.
	Vars map[string]json.RawMessage `json:"vars,omitempty"`
	// Assets are the static files served with the script, or nil.
	Assets *Assets `json:"assets,omitempty"`
	// Migrations record how classes were created, renamed and deleted, oldest first.
	Migrations []Migration `json:"migrations,omitempty"`
	// Routes are URL patterns, such as example.com/chat/*, that select the Worker's requests. If
	// there are none, the Worker receives every request.
	Routes []string `json:"routes,omitempty"`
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

// NativeScript is the Script of a binding to a Go class that is compiled into the node.
const NativeScript = "holdfast:native"

// Binding makes a durable object class available in env.
type Binding struct {
	Name  string `json:"name"`
	Class string `json:"class"`
	// Script is the script that defines the class: empty for this script, or [NativeScript].
	Script string `json:"script,omitempty"`
	// OwnVM gives each object of the class a VM of its own.
	OwnVM bool `json:"ownVM,omitempty"`
}

// Migration is one step in the history of a script's classes. It is applied once.
type Migration struct {
	Tag     string   `json:"tag"`
	New     []string `json:"new,omitempty"`
	Renamed []Rename `json:"renamed,omitempty"`
	Deleted []string `json:"deleted,omitempty"`
}

// Rename renames a class. Its objects keep their IDs and their storage.
type Rename struct {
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
