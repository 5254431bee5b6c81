package project

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
	"github.com/tidwall/jsonc"
)

// configFileNames returns the names of the configuration file in order of precedence.
func configFileNames() []string { return []string{"wrangler.jsonc", "wrangler.json", "wrangler.toml"} }

// maxFileBytes limits the size of a configuration file.
const maxFileBytes = 1 << 20

// configFile is a parsed TOML or JSON file. Its values have the types that encoding/json produces.
type configFile struct {
	file  string
	root  map[string]any
	lines map[string]int // line numbers by key path, such as migrations.0.tag
}

// errorAt returns an error about the key at path, with its line number. If that line is unknown, it
// uses the line of the nearest enclosing key.
func (d *configFile) errorAt(path, format string, args ...any) error {
	message := fmt.Sprintf(format, args...)
	for p := path; ; p = p[:max(strings.LastIndexByte(p, '.'), 0)] {
		if line, ok := d.lines[p]; ok {
			return fmt.Errorf("%s:%d: %s: %s", d.file, line, path, message)
		}
		if p == "" {
			return fmt.Errorf("%s: %s: %s", d.file, path, message)
		}
	}
}

func readConfigFile(dir string) (*configFile, error) {
	for _, name := range configFileNames() {
		path := filepath.Join(dir, name)
		info, err := os.Stat(path)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err == nil && info.Size() > maxFileBytes {
			return nil, fmt.Errorf("%s is %d bytes, the limit is %d", path, info.Size(), maxFileBytes)
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("read configuration: %w", err)
		}
		return parseConfigFile(path, data)
	}
	return nil, fmt.Errorf("%s is not a Wrangler project: it has none of %s", dir, strings.Join(configFileNames(), ", "))
}

// generatedConfigDir returns the directory of the configuration that a build tool such as Vite has
// generated for dir, or dir if there is none.
func generatedConfigDir(dir string) (string, error) {
	pointer := filepath.Join(dir, ".wrangler", "deploy", "config.json")
	data, err := os.ReadFile(pointer)
	if errors.Is(err, os.ErrNotExist) {
		return dir, nil
	}
	var to struct{ ConfigPath string }
	if err == nil {
		err = json.Unmarshal(data, &to)
	}
	if err != nil {
		return "", fmt.Errorf("locate the generated configuration: read %s: %w", pointer, err)
	}
	return filepath.Dir(filepath.Join(filepath.Dir(pointer), filepath.FromSlash(to.ConfigPath))), nil
}

// HasConfig reports whether dir has a Wrangler configuration file.
func HasConfig(dir string) bool {
	return slices.ContainsFunc(configFileNames(), func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	})
}

// FindRoot returns the nearest ancestor directory of file that has a configuration file, and the
// path of file relative to it. If there is none, it uses the file's own directory.
func FindRoot(file string) (dir, main string) {
	dir = filepath.Dir(file)
	for at := dir; ; at = filepath.Dir(at) {
		if HasConfig(at) {
			main, _ = filepath.Rel(at, file) // cannot fail: at is an ancestor of file
			return at, filepath.ToSlash(main)
		}
		if at == filepath.Dir(at) {
			return dir, filepath.Base(file)
		}
	}
}

func parseConfigFile(path string, data []byte) (*configFile, error) {
	d := &configFile{file: path, lines: make(map[string]int)}
	if filepath.Ext(path) == ".toml" {
		return d, d.parseTOML(data)
	}
	return d, d.parseJSON(jsonc.ToJSON(data)) // ToJSON strips comments without changing line numbers
}

func (d *configFile) parseJSON(data []byte) error {
	if err := json.Unmarshal(data, &d.root); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			return fmt.Errorf("%s:%d: %w", d.file, lineOf(data, syntax.Offset), err)
		}
		return fmt.Errorf("%s: want an object: %w", d.file, err)
	}
	tokens := json.NewDecoder(bytes.NewReader(data))
	if err := d.walkJSON(tokens, data, ""); err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("%s: %w", d.file, err)
	}
	return nil
}

// walkJSON records the line numbers of a value and its descendants.
func (d *configFile) walkJSON(tokens *json.Decoder, data []byte, path string) error {
	token, err := tokens.Token()
	if err != nil {
		return err
	}
	d.lines[path] = lineOf(data, tokens.InputOffset())
	open, ok := token.(json.Delim)
	if !ok {
		return nil
	}
	for i := 0; tokens.More(); i++ {
		key := strconv.Itoa(i)
		if open == '{' {
			name, err := tokens.Token()
			if err != nil {
				return err
			}
			key = fmt.Sprint(name)
		}
		if err := d.walkJSON(tokens, data, joinKey(path, key)); err != nil {
			return err
		}
	}
	_, err = tokens.Token() // the closing bracket
	return err
}

func (d *configFile) parseTOML(data []byte) error {
	if err := toml.Unmarshal(data, &d.root); err != nil {
		if syntax, ok := errors.AsType[*toml.DecodeError](err); ok {
			line, _ := syntax.Position()
			return fmt.Errorf("%s:%d: %w", d.file, line, err)
		}
		return fmt.Errorf("%s: %w", d.file, err)
	}
	// A round trip through JSON gives numbers and dates the same types in both formats.
	same, err := json.Marshal(d.root)
	if err != nil {
		return fmt.Errorf("%s: %w", d.file, err)
	}
	d.root = nil
	if err := json.Unmarshal(same, &d.root); err != nil {
		return fmt.Errorf("%s: %w", d.file, err)
	}
	d.walkTOML(data)
	return nil
}

// walkTOML records the line numbers of tables and keys. Values in inline tables and arrays use the
// line of their key.
func (d *configFile) walkTOML(data []byte) {
	var p unstable.Parser
	p.Reset(data)
	table := ""
	lengths := make(map[string]int) // the number of elements seen so far in each array of tables
	for p.NextExpression() {
		e := p.Expression()
		path := ""
		if e.Kind == unstable.KeyValue {
			path = table
		}
		line := 0
		for key := e.Key(); key.Next(); {
			node := key.Node()
			path = joinKey(path, string(node.Data))
			line = lineOf(data, int64(node.Raw.Offset))
			if n := lengths[path]; n > 0 && !(key.IsLast() && e.Kind == unstable.ArrayTable) {
				path = joinKey(path, strconv.Itoa(n-1))
			}
		}
		if e.Kind == unstable.ArrayTable {
			if lengths[path]++; lengths[path] == 1 {
				d.lines[path] = line
			}
			path = joinKey(path, strconv.Itoa(lengths[path]-1))
		}
		if e.Kind != unstable.KeyValue {
			table = path
		}
		d.lines[path] = line
	}
}

func joinKey(path, key string) string {
	if path == "" {
		return key
	}
	return path + "." + key
}

func lineOf(data []byte, offset int64) int {
	return 1 + bytes.Count(data[:min(int(offset), len(data))], []byte("\n"))
}
