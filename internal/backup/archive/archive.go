package archive

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"strings"
	"sync"
	"time"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/holdfast-dev/holdfast/internal/backup/blob"
	"github.com/holdfast-dev/holdfast/internal/clock"
	"github.com/holdfast-dev/holdfast/internal/draft"
)

// formatVersion is the version of the archive's layout and of its JSON documents.
const formatVersion = 1

const (
	// FileBytes is the uncompressed size at which a snapshot or a log continues in a new file.
	FileBytes = 4 << 20
	// concurrency is the number of shards that an operation processes at once.
	concurrency = 4
	// MaxSkew is how far the trusted clocks of two nodes can differ.
	MaxSkew = 2 * clock.Tolerance
)

// ErrEncrypted means that a file is encrypted and that the archive has no identity.
var ErrEncrypted = errors.New("the file is encrypted, and no identity was given")

// ErrNoBackup means that no complete backup matches a selection.
var ErrNoBackup = errors.New("no complete backup")

var errMissing = errors.New("the file is missing")

// DamageError means that a file that the location should have is missing or cannot be used.
type DamageError struct {
	name, path string
	err        error
}

func (e *DamageError) Error() string { return e.path + ": " + e.err.Error() }

// Unwrap returns what is wrong with the file.
func (e *DamageError) Unwrap() error { return e.err }

// Config locates an archive and holds its keys.
type Config struct {
	Location string // see blob.Open
	// Recipients are age public keys. If there are any, all data is encrypted for each of them.
	Recipients []string
	// Identities is the content of an age identity file. It is needed to read encrypted data.
	Identities string
	// Store, if set, replaces the store at Location. It is for tests.
	Store blob.Store
}

// Archive is a location that holds the backups of one or more clusters. It is safe for concurrent use.
type Archive struct {
	store      blob.Store
	recipients []age.Recipient
	identities []age.Identity
	encoder    *zstd.Encoder
	decoder    *zstd.Decoder
}

// Open validates cfg and returns an archive. It does not contact the location.
func Open(cfg Config) (a *Archive, err error) {
	a = new(Archive)
	if len(cfg.Recipients) > 0 {
		// age's errors can quote their input, which is a private key if the operator mixed them up.
		if a.recipients, err = age.ParseRecipients(strings.NewReader(strings.Join(cfg.Recipients, "\n"))); err != nil {
			return nil, errors.New("a recipient is not an age public key, which starts with age1")
		}
	}
	if cfg.Identities != "" {
		if a.identities, err = age.ParseIdentities(strings.NewReader(cfg.Identities)); err != nil {
			return nil, errors.New("the identity is not an age private key, which starts with AGE-SECRET-KEY-")
		}
	}
	if a.store = cfg.Store; a.store == nil {
		if a.store, err = blob.Open(cfg.Location); err != nil {
			return nil, err
		}
	}
	a.encoder, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(concurrency),
		zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, err
	}
	a.decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(concurrency), zstd.WithDecoderMaxMemory(blob.MaxBytes))
	return a, err
}

// Close releases the archive's memory and connections.
func (a *Archive) Close() {
	a.decoder.Close()
	a.store.Close()
}

// String returns the archive's location without its parameters.
func (a *Archive) String() string { return a.store.Describe("") }

// File names a file with compressed and optionally encrypted data.
type File struct {
	Name   string `json:"name"`
	SHA256 string `json:"sha256"` // of the stored bytes; a name holds only the first sumDigits digits
}

// sumDigits is the length of a checksum that is part of a file's name.
const sumDigits = 16

func checksum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// seal compresses and encrypts data. It also returns the extension for the file's name.
func (a *Archive) seal(data []byte) (sealed []byte, extension string, err error) {
	compressed := a.encoder.EncodeAll(data, make([]byte, 0, a.encoder.MaxEncodedSize(len(data))))
	if len(a.recipients) == 0 {
		return compressed, ".zst", nil
	}
	out := bytes.NewBuffer(make([]byte, 0, len(compressed)+len(compressed)/1024+4096)) // leaves room for age's header and tags
	w, err := age.Encrypt(out, a.recipients...)
	if err == nil {
		_, err = w.Write(compressed)
		err = errors.Join(err, w.Close())
	}
	return out.Bytes(), ".zst.age", err
}

// putNamed stores data under a name that consists of prefix, the checksum and an extension.
func (a *Archive) putNamed(ctx context.Context, prefix string, data []byte) (f File, size int, err error) {
	sealed, extension, err := a.seal(data)
	if err != nil {
		return f, 0, err
	}
	f.SHA256 = checksum(sealed)
	f.Name = prefix + "-" + f.SHA256[:sumDigits] + extension
	return f, len(sealed), a.store.Put(ctx, f.Name, sealed)
}

// splitName returns the dash-separated fields of a name that putNamed created in dir, without the
// checksum. It returns no fields for any other name.
func splitName(dir, name string) (fields []string, f File) {
	base, _, _ := strings.Cut(name, ".zst")
	fields = strings.Split(base, "-")
	sum := fields[len(fields)-1]
	if base == name || len(sum) != sumDigits {
		return nil, f
	}
	return fields[:len(fields)-1], File{Name: dir + name, SHA256: sum}
}

// fetch returns the stored bytes of a file if its checksum matches.
func (a *Archive) fetch(ctx context.Context, f File) ([]byte, error) {
	data, err := a.store.Get(ctx, f.Name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, a.damaged(f.Name, errMissing)
	}
	if err != nil {
		return nil, err
	}
	if len(f.SHA256) < sumDigits || !strings.HasPrefix(checksum(data), f.SHA256) {
		return nil, a.damaged(f.Name, errors.New("the checksum does not match: the file is damaged or truncated"))
	}
	return data, nil
}

// read returns the data of a file. It checks the checksum before it returns ErrEncrypted.
func (a *Archive) read(ctx context.Context, f File) ([]byte, error) {
	data, err := a.fetch(ctx, f)
	if err != nil {
		return nil, err
	}
	if strings.HasSuffix(f.Name, ".age") {
		data, err = a.decrypt(data)
	}
	if err == nil {
		data, err = a.decoder.DecodeAll(data, nil)
	}
	if err != nil {
		return nil, a.damaged(f.Name, err)
	}
	return data, nil
}

func (a *Archive) decrypt(sealed []byte) ([]byte, error) {
	if len(a.identities) == 0 {
		return nil, ErrEncrypted
	}
	r, err := age.Decrypt(bytes.NewReader(sealed), a.identities...)
	if _, wrongKey := errors.AsType[*age.NoIdentityMatchError](err); wrongKey {
		return nil, errors.New("the file was encrypted for another identity")
	}
	if err != nil {
		return nil, err
	}
	out := bytes.NewBuffer(make([]byte, 0, len(sealed)+bytes.MinRead))
	_, err = io.Copy(out, r)
	return out.Bytes(), err
}

// damaged attributes an error to a file.
func (a *Archive) damaged(name string, err error) error {
	return &DamageError{name: name, path: a.store.Describe(name), err: err}
}

// readAll yields the result of read for each file in order. It reads up to ahead files in advance.
func (a *Archive) readAll(ctx context.Context, files []File, ahead int) iter.Seq2[[]byte, error] {
	type result struct {
		data []byte
		err  error
	}
	return func(yield func([]byte, error) bool) {
		var readers sync.WaitGroup
		defer readers.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var pending []chan result
		for rest := files; len(rest)+len(pending) > 0; pending = pending[1:] {
			for ; len(rest) > 0 && len(pending) <= ahead; rest = rest[1:] {
				f, done := rest[0], make(chan result, 1)
				pending = append(pending, done)
				readers.Go(func() {
					data, err := a.read(ctx, f)
					done <- result{data, err}
				})
			}
			if r := <-pending[0]; !yield(r.data, r.err) {
				return
			}
		}
	}
}

// document is the envelope of an unencrypted JSON file.
type document struct {
	Version int             `json:"version"`
	Draft   int             `json:"draft"`
	SHA256  string          `json:"sha256"` // of Content
	Content json.RawMessage `json:"content"`
}

func (a *Archive) putDocument(ctx context.Context, name string, content any) error {
	encoded, err := json.Marshal(content)
	if err == nil {
		encoded, err = json.Marshal(document{Version: formatVersion, Draft: draft.Number, SHA256: checksum(encoded), Content: encoded})
	}
	if err != nil {
		return err
	}
	return a.store.Put(ctx, name, append(encoded, '\n'))
}

// errDocument marks a document that exists but cannot be used.
var errDocument = errors.New("the file cannot be read")

// errVersion marks a document that another release may be able to use.
var errVersion = errors.New("unsupported format version")

func (a *Archive) getDocument(ctx context.Context, name string, content any) error {
	data, err := a.store.Get(ctx, name)
	if err != nil {
		return err
	}
	if err := decodeDocument(data, content); err != nil {
		return a.damaged(name, fmt.Errorf("%w: %w", errDocument, err))
	}
	return nil
}

func decodeDocument(data []byte, content any) error {
	var d document
	switch err := json.Unmarshal(data, &d); {
	case err != nil:
		return fmt.Errorf("it is damaged or truncated: %w", err)
	case d.Draft != draft.Number:
		return fmt.Errorf("%w: %w", errVersion, draft.Check(d.Draft))
	case d.Version != formatVersion:
		return fmt.Errorf("%w %d; this release supports %d", errVersion, d.Version, formatVersion)
	case d.SHA256 != checksum(d.Content):
		return errors.New("its checksum does not match")
	}
	return json.Unmarshal(d.Content, content)
}

// idTimeLayout formats the time in an ID, for people. Nothing is ordered by it.
const idTimeLayout = "20060102T150405Z"

// NewID returns a unique name for a backup or a generation that starts at the given time.
func NewID(now time.Time) string {
	return now.UTC().Format(idTimeLayout) + "-" + strings.ToLower(rand.Text()[:8])
}

// timeOfID returns the time that was passed to NewID, rounded down to a second.
func timeOfID(id string) (time.Time, bool) {
	t, err := time.Parse(idTimeLayout, strings.Split(id, "-")[0])
	return t, err == nil
}

// directories returns the names of the subdirectories of dir.
func (a *Archive) directories(ctx context.Context, dir string) (names []string, err error) {
	entries, err := a.store.List(ctx, dir, "")
	for _, entry := range entries {
		if name, ok := strings.CutSuffix(entry, "/"); ok {
			names = append(names, name)
		}
	}
	return names, err
}
