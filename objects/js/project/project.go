package project

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/joho/godotenv"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// Options control how a project is read and built.
type Options struct {
	// Environment selects a section under the "env" key. If empty, the top-level settings are used.
	Environment string
	// Main, if set, overrides the main module. It is relative to the project directory.
	Main string
	// Development builds for local use. It adds the variables in .dev.vars, omits the routes so that
	// the Worker receives every request, fills request.cf with placeholders, and tolerates a missing
	// assets directory.
	Development bool
	// Output receives the output of the project's build command. If nil, the output is discarded.
	Output io.Writer
}

// Project is a Wrangler project with a validated configuration.
type Project struct {
	dir       string // absolute
	sourceDir string // has the configuration that the user wrote; differs from dir after a build with Vite
	file      string
	options   Options
	settings  settings
	report    keyReport
	flags     []string
	vars      map[string]json.RawMessage
	warnings  []string
}

// Read parses and validates the configuration file in dir. Errors name the file, line and key.
func Read(dir string, options Options) (*Project, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("project: %w", err)
	}
	from := dir
	if dir, err = generatedConfigDir(dir); err != nil {
		return nil, fmt.Errorf("project: %w", err)
	}
	d, err := readConfigFile(dir)
	if err != nil {
		return nil, fmt.Errorf("project: %w", err)
	}
	keys, err := d.keysFor(options.Environment)
	if err != nil {
		return nil, fmt.Errorf("project: %w", err)
	}
	p := &Project{dir: dir, file: d.file, options: options, report: d.checkKeys(options.Environment, keys)}
	p.warnings = slices.Concat(p.report.harmless, p.report.unsupported)
	if dir != from {
		p.warnings = append(p.warnings, "using the output of the last build, configured by "+d.file)
	}
	if p.settings, err = d.decodeSettings(keys); err != nil {
		return nil, fmt.Errorf("project: %w", err)
	}
	p.resolveMigrationDirs(d, from)
	p.settings.Main = cmp.Or(options.Main, p.settings.Main)
	if p.settings.CompatibilityDate == "" {
		p.settings.CompatibilityDate = time.Now().Format(time.DateOnly)
		if !options.Development {
			p.warnings = append(p.warnings, "compatibility_date is missing and defaults to today; write "+p.settings.CompatibilityDate+
				" into "+filepath.Base(p.file)+" to pin the behavior")
		}
	}
	if err := p.validate(d); err != nil {
		return nil, fmt.Errorf("project: %w", err)
	}
	if p.vars, err = p.readVars(); err != nil {
		return nil, fmt.Errorf("project: %w", err)
	}
	return p, nil
}

// Name returns the script's name.
func (p *Project) Name() string { return p.settings.Name }

// Warnings returns messages about the configuration to show to the user.
func (p *Project) Warnings() []string { return p.warnings }

func (p *Project) validate(d *configFile) error {
	s := &p.settings
	var errs []error
	if s.Name == "" && p.options.Development {
		s.Name = "worker"
	}
	if s.Name == "" {
		errs = append(errs, d.errorAt("name", `is missing; add one, such as "my-chat"`))
	}
	if s.Main == "" {
		errs = append(errs, d.errorAt("main", `is missing; add one, such as "src/index.js", or name the file instead of the directory`))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	flags, warnings, err := enabledFlags(s.CompatibilityDate, s.CompatibilityFlags)
	if err != nil {
		return d.errorAt("compatibility_date", "%v", err)
	}
	p.flags, p.warnings = flags, append(p.warnings, warnings...)
	for i, m := range s.Migrations {
		if m.Tag == "" {
			errs = append(errs, d.errorAt(fmt.Sprintf("migrations.%d.tag", i), "is missing"))
		}
		if len(m.Transferred) > 0 {
			errs = append(errs, d.errorAt(fmt.Sprintf("migrations.%d.transferred_classes", i), "classes cannot move between scripts"))
		}
	}
	if p.private() {
		p.warnings = append(p.warnings, d.errorAt("workers_dev", "is false and there are no routes, so clients cannot reach the project").Error())
	}
	for i, expression := range s.Triggers.Crons {
		if _, err := bundle.NextCron(expression, time.Now()); err != nil {
			errs = append(errs, d.errorAt(fmt.Sprintf("triggers.crons.%d", i), "%v", err))
		}
	}
	for i, b := range s.DurableObjects.Bindings {
		if b.Name == "" || b.ClassName == "" {
			errs = append(errs, d.errorAt(fmt.Sprintf("durable_objects.bindings.%d", i), "a binding needs name and class_name"))
		}
		if b.VM != "" && b.VM != "shared" && b.VM != "object" {
			errs = append(errs, d.errorAt(fmt.Sprintf("durable_objects.bindings.%d.vm", i), `is %q, want "shared" or "object"`, b.VM))
		}
	}
	return errors.Join(errs...)
}

// readVars returns the configured variables, plus the local ones in a development build.
func (p *Project) readVars() (map[string]json.RawMessage, error) {
	vars := p.settings.Vars
	if !p.options.Development {
		return vars, nil
	}
	if vars == nil {
		vars = make(map[string]json.RawMessage)
	}
	for _, name := range p.varFiles() {
		values, err := godotenv.Read(filepath.Join(p.dir, name))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		for key, value := range values {
			text, err := json.Marshal(value)
			if err != nil {
				return nil, fmt.Errorf("%s: %s: %w", name, key, err)
			}
			vars[key] = text
		}
		break
	}
	return vars, nil
}

// varFiles returns the files that can hold local variables. Only the first that exists is read.
func (p *Project) varFiles() []string {
	if p.options.Environment == "" {
		return []string{".dev.vars", ".env"}
	}
	return []string{".dev.vars." + p.options.Environment, ".dev.vars", ".env." + p.options.Environment, ".env"}
}

// private reports whether the project would have no public URL on Cloudflare.
func (p *Project) private() bool {
	s := &p.settings
	return s.WorkersDev != nil && !*s.WorkersDev && len(s.Routes) == 0 && s.Route.Pattern == "" && !p.options.Development
}

// placeholderCfFlag makes request.cf describe a fixed location, as it does under Miniflare.
const placeholderCfFlag = "placeholder_cf"

func (p *Project) applySettings(b *bundle.Bundle) {
	s := &p.settings
	b.Script, b.CompatibilityDate, b.Flags, b.Vars, b.CPUMillis = s.Name, s.CompatibilityDate, p.flags, p.vars, s.Limits.CPUMillis
	if p.options.Development {
		b.Flags = append(slices.Clone(b.Flags), placeholderCfFlag)
		slices.Sort(b.Flags)
	}
	b.Crons = append(b.Crons, s.Triggers.Crons...)
	for _, o := range s.DurableObjects.Bindings {
		script := o.ScriptName
		if o.Environment != "" && script != "" {
			script += "-" + o.Environment
		}
		b.Objects = append(b.Objects, bundle.Binding{Name: o.Name, Class: o.ClassName, Script: script, OwnVM: o.VM == "object"})
	}
	for _, service := range s.Services {
		script := service.Service
		if service.Environment != "" && service.Environment != "production" { // Cloudflare's name for the top level
			script += "-" + service.Environment
		}
		b.Services = append(b.Services,
			bundle.Service{Binding: service.Binding, Script: script, Entrypoint: service.Entrypoint, Props: service.Props})
	}
	b.Private = p.private()
	for _, m := range s.Migrations {
		step := bundle.Migration{Tag: m.Tag, New: append(m.NewClasses, m.NewSQLiteClasses...), Deleted: m.DeletedClasses}
		for _, r := range m.RenamedClasses {
			step.Renamed = append(step.Renamed, bundle.ClassRename(r))
		}
		b.Migrations = append(b.Migrations, step)
	}
	for _, r := range append(s.Routes, s.Route) {
		if r.Pattern != "" && !p.options.Development {
			b.Routes = append(b.Routes, strings.TrimPrefix(strings.TrimPrefix(r.Pattern, "https://"), "http://"))
		}
	}
}
