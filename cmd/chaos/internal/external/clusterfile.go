package external

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
)

// clusterFile is the TOML file given to --commands.
type clusterFile struct {
	TokenFile string                   `toml:"admin-token-file"` // a relative path starts at the cluster file's directory
	Nodes     []nodeAddresses          `toml:"node"`
	Faults    map[string]faultCommands `toml:"fault"` // keyed by the kind of fault
}

type nodeAddresses struct {
	Name  string `toml:"name"`  // the node's name in the cluster
	URL   string `toml:"url"`   // public listener
	Admin string `toml:"admin"` // HOST:PORT of the admin listener; optional
}

type faultCommands struct {
	Begin string `toml:"begin"`
	Undo  string `toml:"undo"` // "" if the fault ends by itself
}

// parse decodes a cluster file and reports all its errors at once.
func parse(content []byte) (f clusterFile, err error) {
	decoder := toml.NewDecoder(bytes.NewReader(content)).DisallowUnknownFields()
	if err := decoder.Decode(&f); err != nil {
		if strict, ok := errors.AsType[*toml.StrictMissingError](err); ok {
			return f, errors.New("unknown keys:\n" + strict.String())
		}
		return f, err
	}
	var errs []error
	if len(f.Nodes) == 0 {
		errs = append(errs, errors.New("there is no [[node]]"))
	}
	names := make(map[string]bool)
	for i, n := range f.Nodes {
		if n.Name == "" || strings.ContainsAny(n.Name, " \t\n") || names[n.Name] {
			errs = append(errs, fmt.Errorf("node %d: invalid name %q: want a unique name without spaces", i+1, n.Name))
		}
		names[n.Name] = true
		errs = append(errs, n.validate())
	}
	for name, commands := range f.Faults {
		if _, ok := plan.KindOf(name); !ok {
			errs = append(errs, fmt.Errorf("unknown fault %q: `holdfast-chaos faults` lists them", name))
		}
		if strings.TrimSpace(commands.Begin) == "" {
			errs = append(errs, fmt.Errorf("fault %s has no begin command", name))
		}
	}
	slices.SortFunc(errs, func(a, b error) int { return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)) }) // for stable output
	return f, errors.Join(errs...)
}

func (n nodeAddresses) validate() error {
	at, err := url.Parse(n.URL)
	if err != nil || at.Host == "" || at.Scheme != "http" && at.Scheme != "https" {
		return fmt.Errorf("node %s: url is %q: want a URL such as http://10.0.0.1:8080", n.Name, n.URL)
	}
	if _, _, err := net.SplitHostPort(n.Admin); err != nil && n.Admin != "" {
		return fmt.Errorf("node %s: admin is %q: want HOST:PORT, such as 10.0.0.1:8081", n.Name, n.Admin)
	}
	return nil
}

// token returns the admin token, or "" if none is configured.
func (f clusterFile) token(dir string) (string, error) {
	if f.TokenFile == "" {
		return "", nil
	}
	path := f.TokenFile
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}
	token, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("admin-token-file: %w", err)
	}
	return strings.TrimSpace(string(token)), nil
}
