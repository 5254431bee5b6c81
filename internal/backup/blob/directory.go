package blob

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// directory is a Store in a file system. It never creates its root, so that it does not fill the local
// disk while a network file system is not mounted. It follows no symbolic link that leaves the root.
type directory string

// tempPrefix marks files that are being written. List ignores them.
const tempPrefix = ".tmp-"

func (d directory) Describe(name string) string {
	return filepath.Join(string(d), filepath.FromSlash(name))
}

func (d directory) Close() {}

// within calls do with the root, in which do may access name. The root is opened for each operation,
// because a file system may be mounted on it at any time.
func (d directory) within(ctx context.Context, op, name string, do func(*os.Root) error) error {
	if err := errors.Join(ctx.Err(), checkName(name)); err != nil {
		return err
	}
	root, err := os.OpenRoot(string(d))
	if err == nil {
		err = errors.Join(do(root), root.Close())
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", op, d.Describe(name), err)
	}
	return nil
}

func (d directory) Put(ctx context.Context, name string, data []byte) error {
	return d.within(ctx, "write", name, func(root *os.Root) error {
		if err := makeDirectory(root, path.Dir(name)); err != nil {
			return err
		}
		return writeFile(root, name, data)
	})
}

// makeDirectory durably creates a directory and its parents.
func makeDirectory(root *os.Root, dir string) error {
	if _, err := root.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == path.Dir(dir) {
		return err
	}
	if err := makeDirectory(root, path.Dir(dir)); err != nil {
		return err
	}
	if err := root.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return syncDirectory(root, path.Dir(dir))
}

func writeFile(root *os.Root, name string, data []byte) error {
	temp := path.Join(path.Dir(name), tempPrefix+rand.Text())
	file, err := root.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if _, err = file.Write(data); err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = root.Rename(temp, name)
	}
	if err != nil {
		return errors.Join(err, root.Remove(temp))
	}
	return syncDirectory(root, path.Dir(name))
}

func syncDirectory(root *os.Root, name string) error {
	dir, err := root.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func (d directory) Get(ctx context.Context, name string) (data []byte, err error) {
	err = d.within(ctx, "read", name, func(root *os.Root) error {
		file, err := root.Open(name)
		if err != nil {
			return err
		}
		defer file.Close() //nolint:errcheck // only read
		info, err := file.Stat()
		if err == nil {
			data, err = readAll(file, info.Size())
		}
		return err
	})
	return data, err
}

func (d directory) List(ctx context.Context, dir, after string) (names []string, err error) {
	err = d.within(ctx, "list", dir, func(root *os.Root) error {
		file, err := root.Open(path.Clean(dir))
		if err != nil {
			return ignoreMissing(err)
		}
		defer file.Close() //nolint:errcheck // only read
		entries, err := file.ReadDir(-1)
		for _, entry := range entries {
			name := entry.Name()
			if entry.IsDir() {
				name += "/"
			}
			if name > after && !strings.HasPrefix(name, tempPrefix) {
				names = append(names, name)
			}
		}
		return ignoreMissing(err) // the directory may have just been deleted
	})
	slices.Sort(names)
	return names, err
}

// Delete also removes the file's directory once it is empty, as object storage does.
func (d directory) Delete(ctx context.Context, name string) error {
	return d.within(ctx, "delete", name, func(root *os.Root) error {
		if err := ignoreMissing(root.Remove(name)); err != nil {
			return err
		}
		if dir := path.Dir(name); dir != "." && root.Remove(dir) != nil {
			removeLeftovers(root, dir)
		}
		return nil
	})
}

// removeLeftovers removes a directory that holds only files of writes that a crash has interrupted.
func removeLeftovers(root *os.Root, name string) {
	dir, err := root.Open(name)
	if err != nil {
		return
	}
	defer dir.Close() //nolint:errcheck // only read
	entries, _ := dir.ReadDir(maxOperations)
	for _, entry := range entries {
		if info, err := entry.Info(); err != nil || !strings.HasPrefix(entry.Name(), tempPrefix) || time.Since(info.ModTime()) < requestTimeout {
			return
		}
		_ = root.Remove(path.Join(name, entry.Name())) // the next Delete tries again
	}
	_ = root.Remove(name) // fails if the directory has other files
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
