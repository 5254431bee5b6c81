package bundle

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Size limits of a bundle.
const (
	MaxPackedBytes = 10 << 20 // compressed
	MaxBytes       = 64 << 20 // uncompressed total of modules, source map, SQL and static files
)

// ErrTooLarge is returned for a bundle that exceeds MaxPackedBytes or MaxBytes.
var ErrTooLarge = errors.New("bundle: too large")

// formatVersion is the only version of the encoding that Open accepts.
const formatVersion = 1

// packedBundle is the JSON document that is hashed and compressed.
type packedBundle struct {
	*Bundle

	Version int `json:"version"`
}

func (b *Bundle) encode() ([]byte, error) {
	content, err := json.Marshal(packedBundle{b, formatVersion})
	if err != nil {
		return nil, fmt.Errorf("bundle: encode %s: %w", b.Script, err)
	}
	return content, nil
}

// Hash returns the SHA-256 of the bundle's content in hexadecimal.
func (b *Bundle) Hash() (string, error) {
	content, err := b.encode()
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:]), nil
}

// Pack validates the bundle and returns it as gzip-compressed JSON. The error wraps ErrTooLarge if
// a size limit is exceeded.
func (b *Bundle) Pack() ([]byte, error) {
	if err := b.Validate(); err != nil {
		return nil, err
	}
	if size := b.size(); size > MaxBytes {
		return nil, fmt.Errorf("%w: %s is %d MiB, the limit is %d MiB", ErrTooLarge, b.Script, size>>20, MaxBytes>>20)
	}
	content, err := b.encode()
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	if _, err := w.Write(content); err != nil {
		return nil, fmt.Errorf("bundle: pack %s: %w", b.Script, err)
	}
	if err := w.Close(); err != nil {
		return nil, fmt.Errorf("bundle: pack %s: %w", b.Script, err)
	}
	if out.Len() > MaxPackedBytes {
		return nil, fmt.Errorf("%w: %s is %d MiB compressed, the limit is %d MiB",
			ErrTooLarge, b.Script, out.Len()>>20, MaxPackedBytes>>20)
	}
	return out.Bytes(), nil
}

func (b *Bundle) size() int {
	size := len(b.SourceMap)
	for _, m := range b.Modules {
		size += len(m.Body)
	}
	for _, s := range b.Stores {
		for _, m := range s.Migrations {
			size += len(m.SQL)
		}
	}
	if b.Assets != nil {
		for _, f := range b.Assets.Files {
			size += len(f.Body)
		}
	}
	return size
}

// Open parses and validates the output of Pack. It is safe for untrusted input: it decompresses at
// most MaxBytes plus the overhead of the encoding.
func Open(data []byte) (*Bundle, error) {
	if len(data) > MaxPackedBytes {
		return nil, fmt.Errorf("%w: %d MiB compressed, the limit is %d MiB", ErrTooLarge, len(data)>>20, MaxPackedBytes>>20)
	}
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("bundle: not a bundle file: %w", err)
	}
	const limit = MaxBytes/3*4 + 1<<20 // base64 makes the modules a third larger
	content, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, fmt.Errorf("bundle: unpack: %w", err)
	}
	if len(content) > limit {
		return nil, fmt.Errorf("%w: more than %d MiB uncompressed", ErrTooLarge, MaxBytes>>20)
	}
	// Check the version first, because a newer format may have unknown fields.
	var header struct{ Version int }
	if err := json.Unmarshal(content, &header); err != nil {
		return nil, fmt.Errorf("bundle: decode: %w", err)
	}
	if header.Version != formatVersion {
		return nil, fmt.Errorf("bundle: format version is %d, but this node reads version %d: upgrade the node", header.Version, formatVersion)
	}
	p := packedBundle{Bundle: new(Bundle)}
	d := json.NewDecoder(bytes.NewReader(content))
	d.DisallowUnknownFields()
	if err := d.Decode(&p); err != nil {
		return nil, fmt.Errorf("bundle: decode: %w", err)
	}
	if err := p.Validate(); err != nil {
		return nil, err
	}
	return p.Bundle, nil
}
