package blob

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// MaxBytes is the size of the largest file that Get returns.
const MaxBytes = 128 << 20

// Store holds files by name. Names are relative and separated by slashes. It is safe for concurrent use.
//
// Names may come from stored files, which are not trusted. A name with the element ".." is an error.
type Store interface {
	// Put atomically and durably creates or replaces a file.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns a file's content. If there is no such file, the error wraps fs.ErrNotExist.
	Get(ctx context.Context, name string) ([]byte, error)
	// List returns the sorted names of the files and directories in dir that are greater than after.
	// dir is "" or ends with a slash. The results are relative to dir, and directories end with a
	// slash. A missing directory is empty, unless the location as a whole is missing.
	List(ctx context.Context, dir, after string) ([]string, error)
	// Delete removes a file if it exists.
	Delete(ctx context.Context, name string) error
	// Describe returns the path or URL of a file, for messages.
	Describe(name string) string
	// Close releases idle connections.
	Close()
}

// IsDirectory reports whether a location is a path rather than a URL.
func IsDirectory(location string) bool { return !strings.Contains(location, "://") }

// Open returns the store at a location without contacting it. The location is the path of an existing
// directory, or s3://BUCKET/PREFIX with the optional parameters endpoint and region.
//
// An operation of the store returns once its context is done, and at the latest after two minutes. It may
// still take effect afterwards, so the data of a Put must never be modified.
func Open(location string) (Store, error) { //nolint:iface // tests have another implementation
	switch {
	case location == "":
		return nil, errors.New("the location is empty: want a directory or s3://BUCKET/PREFIX")
	case IsDirectory(location):
		return newInterruptible(directory(location)), nil
	}
	b, err := openBucket(location)
	if err != nil {
		return nil, err
	}
	return newInterruptible(b), nil
}

func checkName(name string) error {
	if slices.Contains(strings.Split(name, "/"), "..") {
		return fmt.Errorf("the backup location refers to %q, which leaves its directory", name)
	}
	return nil
}

func readAll(r io.Reader, size int64) ([]byte, error) {
	if size < 0 || size > MaxBytes {
		return nil, fmt.Errorf("the file has %d bytes; the limit is %d", size, MaxBytes)
	}
	data := make([]byte, size)
	_, err := io.ReadFull(r, data)
	return data, err
}
