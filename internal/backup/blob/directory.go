package blob

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// directory is a Store in a file system. It never creates its root, so that it does not fill the local
// disk while a network file system is not mounted.
type directory string

// tempPrefix marks files that are being written. List ignores them.
const tempPrefix = ".tmp-"

func (d directory) Describe(name string) string {
	return filepath.Join(string(d), filepath.FromSlash(name))
}

func (d directory) Close() {}

func (d directory) Put(ctx context.Context, name string, data []byte) error {
	err := ctx.Err()
	if err == nil {
		err = d.makeDirectory(path.Dir(name))
	}
	if err == nil {
		err = writeFile(d.Describe(name), data)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", d.Describe(name), err)
	}
	return nil
}

// makeDirectory durably creates a directory and its parents below the root.
func (d directory) makeDirectory(dir string) error {
	if _, err := os.Stat(d.Describe(dir)); !errors.Is(err, fs.ErrNotExist) || dir == "." {
		return err
	}
	if err := d.makeDirectory(path.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(d.Describe(dir), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return syncDirectory(d.Describe(path.Dir(dir)))
}

func writeFile(name string, data []byte) error {
	file, err := os.CreateTemp(filepath.Dir(name), tempPrefix)
	if err != nil {
		return err
	}
	if _, err = file.Write(data); err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = os.Rename(file.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	return syncDirectory(filepath.Dir(name))
}

func syncDirectory(name string) error {
	dir, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func (d directory) Get(ctx context.Context, name string) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	file, err := os.Open(d.Describe(name))
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // only read
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	data, err := readAll(file, info.Size())
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", file.Name(), err)
	}
	return data, nil
}

func (d directory) List(ctx context.Context, dir, after string) ([]string, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(d.Describe(dir))
	if errors.Is(err, fs.ErrNotExist) {
		_, err = os.Stat(string(d))
	}
	var names []string
	for _, entry := range entries {
		name := entry.Name()
		if entry.IsDir() {
			name += "/"
		}
		if name > after && !strings.HasPrefix(name, tempPrefix) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, err
}

// Delete also removes the file's directory once it is empty, as object storage does.
func (d directory) Delete(ctx context.Context, name string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := os.Remove(d.Describe(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if dir := path.Dir(name); dir != "." {
		_ = os.Remove(d.Describe(dir)) // fails if the directory has other files
	}
	return nil
}
