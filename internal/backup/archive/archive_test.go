package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"filippo.io/age"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/goleak"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/draft"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var update = flag.Bool("update", false, "write the sample of the current format to testdata")

const testCluster = "00112233445566778899aabbccddeeff"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// oneShard is a Source with one shard and one object.
type oneShard struct {
	stream     []byte
	generation string
	broken     bool // streams end with an error
}

func write(value []byte) [][]byte {
	return [][]byte{(&record.Batch{Class: "C", Writes: []record.Write{{Key: "k", Value: value}}}).Append(nil)}
}

func openStore(files vfs.FS) *store.Store {
	return must(store.Open(store.Config{Dir: "state", FS: files, InitialShards: 1}))
}

// newOneShard returns a source whose state is at index 10.
func newOneShard(t *testing.T, value []byte) *oneShard {
	t.Helper()
	s := openStore(vfs.NewMem())
	defer s.Close()
	if err := s.Apply(0, write(value), 10, nil); err != nil {
		t.Fatal(err)
	}
	snapshot, stream := must(s.Snapshot(0)), new(bytes.Buffer)
	defer snapshot.Close()
	must(snapshot.WriteTo(stream))
	return &oneShard{stream: stream.Bytes(), generation: NewID(time.Now())}
}

func (*oneShard) Cluster(context.Context) (ClusterInfo, error) {
	seed, now := cluster.Seed{FeatureLevel: 1, IDSecret: make([]byte, record.IDSecretBytes)}, time.Now().Add(-time.Hour)
	return ClusterInfo{ID: testCluster, Shards: 1, Seed: seed, Earliest: now, Latest: now}, nil
}

func (s *oneShard) Shard(context.Context, string, int) (io.ReadCloser, string, error) {
	if s.broken {
		return io.NopCloser(io.MultiReader(bytes.NewReader(s.stream[:len(s.stream)-1]), iotest.ErrReader(io.EOF))), "", nil
	}
	return io.NopCloser(bytes.NewReader(s.stream)), s.generation, nil
}

func open(t *testing.T, cfg Config) *Archive {
	t.Helper()
	a := must(Open(cfg))
	t.Cleanup(a.Close)
	return a
}

// fill writes a scheduled backup with the value "base" and a log. Entry i sets the value to i, i
// seconds after the result. The segments overlap, as after a failover.
func fill(t *testing.T, a *Archive) (start time.Time) {
	t.Helper()
	ctx, source := t.Context(), newOneShard(t, []byte("base"))
	start = must(a.Create(ctx, source, true, nil)).Finished
	l := Log{testCluster, 0, source.generation}
	var errs []error
	for _, bounds := range [][2]uint64{{8, 12}, {11, 14}, {14, 15}} {
		var entries []byte
		var mark Mark
		for index := bounds[0] + 1; index <= bounds[1]; index++ {
			mark = Mark{index, start.Add(time.Duration(index) * time.Second).UnixNano()}
			entries = AppendEntry(entries, mark, mark.Time, write(fmt.Append(nil, index)))
		}
		errs = append(errs, a.PutSegment(ctx, l, bounds[0], mark, mark.Time, [][]byte{entries}))
	}
	seed := must(source.Cluster(ctx)).Seed
	seed.Metadata.Revision = 5
	errs = append(errs, a.PutSeed(ctx, l, start.Add(13*time.Second), seed),
		a.PutPositions(ctx, testCluster, "n1", []Position{{Generation: l.Generation, Index: 15, Revision: 5, Time: start.Add(time.Minute)}}))
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	return start
}

// restoreValue returns the restored value and metadata revision.
func restoreValue(ctx context.Context, a *Archive, s Selection) (string, error) {
	p, err := a.Resolve(ctx, s)
	if err != nil {
		return "", err
	}
	files := vfs.NewMem()
	seed, err := a.Seed(ctx, p)
	if err == nil {
		err = a.Restore(ctx, p, store.Config{Dir: "state", FS: files}, 1, nil)
	}
	if err != nil {
		return "", err
	}
	restored := openStore(files)
	defer restored.Close()
	value, _, err := restored.Get(actor.ID{}, "k")
	return fmt.Sprintf("%s/%d", value, seed.Metadata.Revision), err
}

func verify(ctx context.Context, a *Archive) (decoded bool, err error) {
	p, err := a.Resolve(ctx, Selection{})
	if err != nil {
		return false, err
	}
	return a.Verify(ctx, p, nil)
}

// The sample in testdata must stay readable. See "Data formats" in CONTRIBUTING.md.
func TestRestoreByTime(t *testing.T) {
	sample := fmt.Sprint("testdata/version", formatVersion)
	if *update {
		if err := errors.Join(os.RemoveAll(sample), os.MkdirAll(sample, 0o755)); err != nil {
			t.Fatal(err)
		}
		fill(t, open(t, Config{Location: sample}))
	}
	fresh := t.TempDir()
	fill(t, open(t, Config{Location: fresh}))
	for _, location := range []string{fresh, sample} {
		a := open(t, Config{Location: location})
		b := must(a.List(t.Context(), "")).Backups[0]
		at := func(d time.Duration) Selection { return Selection{At: b.Finished.Add(d)} }
		for s, want := range map[Selection]string{
			{}: "15/5", {Backup: b.ID}: "base/0", {Cluster: "0011"}: "15/5",
			at(0): "base/0", at(12*time.Second - 1): "11/0", at(12 * time.Second): "12/0", at(13 * time.Second): "13/5", at(time.Minute): "15/5",
			at(-1): "it covers", at(time.Minute + 1): "it covers", {Cluster: "ff"}: "no complete backup", {Backup: "x"}: "no complete backup",
		} {
			if got, err := restoreValue(t.Context(), a, s); got != want && (got != "" || !strings.Contains(fmt.Sprint(err), want)) {
				t.Errorf("%s: restore of %+v = %q, %v, want %q", location, s, got, err, want)
			}
		}
	}
}

// A restore and a verification name any file that is damaged, with or without the key.
func TestDamageIsDetected(t *testing.T) {
	location, identity := t.TempDir(), must(age.GenerateX25519Identity())
	withoutKey := open(t, Config{Location: location, Recipients: []string{identity.Recipient().String()}})
	withKey := open(t, Config{Location: location, Identities: identity.String()})
	fill(t, withoutKey)
	for a, want := range map[*Archive]bool{withKey: true, withoutKey: false} {
		if decoded, err := verify(t.Context(), a); decoded != want || err != nil {
			t.Fatalf("Verify of an intact archive = %v, %v, want %v", decoded, err, want)
		}
	}
	files := 0
	filepath.WalkDir(location, func(path string, entry fs.DirEntry, _ error) error {
		if entry.IsDir() {
			return nil
		}
		files++
		original := must(os.ReadFile(path))
		defer os.WriteFile(path, original, 0o600)
		flipped := bytes.Clone(original)
		flipped[len(flipped)-10] ^= 1
		for damage, content := range map[string][]byte{"flipped": flipped, "truncated": original[:len(original)-2], "missing": nil} {
			want := path
			if os.WriteFile(path, content, 0o600); content == nil {
				os.Remove(path)
				switch {
				case strings.Contains(path, "/log/"), strings.Contains(path, "/seeds/"):
					want = filepath.Dir(path)
				case entry.Name() == manifestName:
					want = "no complete backup"
				case !strings.Contains(path, "/full/"):
					continue // nothing else refers to a position
				}
			}
			_, restoreErr := restoreValue(t.Context(), withKey, Selection{})
			_, keyErr := verify(t.Context(), withKey)
			_, sumErr := verify(t.Context(), withoutKey)
			for _, err := range []error{restoreErr, keyErr, sumErr} {
				if !strings.Contains(fmt.Sprint(err), want) {
					t.Errorf("with %s %s the error is %v, want %q", entry.Name(), damage, err, want)
				}
			}
		}
		return nil
	})
	if files != 8 {
		t.Errorf("the archive has %d files, want 8", files)
	}
	wrongKey := open(t, Config{Location: location, Identities: must(age.GenerateX25519Identity()).String()})
	for a, want := range map[*Archive]string{wrongKey: ".age: the file was encrypted for another", withoutKey: ".age: " + ErrEncrypted.Error()} {
		if _, err := restoreValue(t.Context(), a, Selection{}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("a restore without the right key = %v, want %q", err, want)
		}
	}
}

// A stream that spans several parts is restored. A stream that ends early never becomes a backup.
func TestCreate(t *testing.T) {
	value := make([]byte, 2*FileBytes+1)
	rand.NewChaCha8([32]byte{}).Read(value)
	a, location := open(t, Config{Location: t.TempDir()}), t.TempDir()
	b := must(a.Create(t.Context(), newOneShard(t, value), false, nil))
	if got, err := restoreValue(t.Context(), a, Selection{}); got != string(value)+"/0" || len(b.manifest.Shards[0].Parts) != 3 {
		t.Errorf("restored %d bytes from %d parts, %v, want %d bytes from 3", len(got), len(b.manifest.Shards[0].Parts), err, len(value)+2)
	}
	source := newOneShard(t, nil)
	source.broken = true
	synctest.Test(t, func(t *testing.T) {
		a := open(t, Config{Location: location})
		if _, err := a.Create(t.Context(), source, false, nil); !strings.Contains(fmt.Sprint(err), "truncated") {
			t.Errorf("Create from a truncated stream = %v", err)
		}
		if left := must(a.List(t.Context(), "")).Backups; len(left) > 0 {
			t.Errorf("a failed backup left %+v", left)
		}
	})
}

func TestSeveralClustersNeedASelection(t *testing.T) {
	a := open(t, Config{Location: t.TempDir()})
	fill(t, a)
	other := Manifest{ID: NewID(time.Now()), Cluster: strings.Repeat("f", 32), Shards: make([]ShardSnapshot, 1)}
	if err := a.putDocument(t.Context(), backupDir(other.Cluster, other.ID)+manifestName, other); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Resolve(t.Context(), Selection{}); !strings.Contains(fmt.Sprint(err), "several clusters") {
		t.Errorf("Resolve = %v, want a refusal to guess", err)
	}
}

// Nodes prune, so files that someone else has put into the location must not harm them.
func TestPruneWithCraftedFiles(t *testing.T) {
	ctx, location, victim := t.Context(), t.TempDir(), filepath.Join(t.TempDir(), "holdfast")
	a := open(t, Config{Location: location})
	start := fill(t, a)
	wider := Manifest{Cluster: testCluster, Scheduled: true, Started: start.Add(-time.Hour), Finished: start, Shards: make([]ShardSnapshot, 2)}
	wider.ID = NewID(wider.Started)
	gap := Gap{Position: Position{Generation: must(filepath.Rel(filepath.Join(location, gapsDir(testCluster)), victim))}}
	err := errors.Join(os.WriteFile(victim+".json", nil, 0o600), a.putDocument(ctx, gapsDir(testCluster)+"crafted.json", gap),
		a.putDocument(ctx, backupDir(testCluster, wider.ID)+manifestName, wider), a.PutSegment(ctx, Log{testCluster, 1, "g"}, 0, Mark{}, 0, nil))
	if err != nil {
		t.Fatal(err)
	}
	pruneErr := a.Prune(ctx, testCluster, 2, nil)
	if _, err := os.Stat(victim + ".json"); err != nil || pruneErr == nil {
		t.Errorf("Prune = %v, and the file outside the location: %v", pruneErr, err)
	}
}

func TestErrorsDoNotQuoteSecrets(t *testing.T) {
	for _, cfg := range []Config{
		{Location: ".", Recipients: []string{"AGE-SECRET-KEY-HUNTER2"}},
		{Location: ".", Identities: "HUNTER2"},
		{Location: "s3://key:HUNTER2@bucket"},
		{Location: "s3://bucket?endpoint=https://key:HUNTER2@host"},
		{Location: "s3://bucket?secret=HUNTER2"},
		{Location: "ftp://HUNTER2"},
	} {
		if _, err := Open(cfg); err == nil || strings.Contains(err.Error(), "HUNTER2") {
			t.Errorf("Open(%+v) = %v, want an error without the secret", cfg, err)
		}
	}
}

// A segment of empty batches would take 24 times its size in memory.
func TestSegmentOfTinyBatchesIsMalformed(t *testing.T) {
	for _, err := range Entries(AppendEntry(nil, Mark{2, 3}, 3, make([][]byte, 1000))) {
		if !errors.Is(err, errSegment) {
			t.Errorf("Entries yields the error %v, want %v", err, errSegment)
		}
	}
}

func FuzzSegment(f *testing.F) {
	f.Add(AppendEntry(nil, Mark{2, 3}, 3, write([]byte("v"))), "0000000000000002-0000000000000001-0000000000000003-0000000000000003-0123456789abcdef.zst")
	f.Add(binary.AppendUvarint([]byte{2, 6}, math.MaxUint64), "-.zst")
	f.Fuzz(func(t *testing.T, entries []byte, name string) {
		parseSeedName("", name)
		s, _ := parseSegment("", name)
		if _, _, err := s.batches(append(segmentHeader("g", s.after), entries...), "g", 0, math.MaxInt64); err != nil {
			return
		}
		var again []byte
		for e := range Entries(entries) {
			again = AppendEntry(again, e.Mark, e.At, e.Batches)
		}
		if !bytes.Equal(again, entries) {
			t.Errorf("%x decodes and encodes to %x", entries, again)
		}
	})
}

func FuzzDocument(f *testing.F) {
	f.Add(fmt.Appendf(nil, `{"version":1,"draft":%d,"sha256":%q,"content":{}}`, draft.Number, checksum([]byte("{}"))))
	f.Fuzz(func(_ *testing.T, data []byte) {
		if m := new(Manifest); decodeDocument(data, m) == nil {
			m.summary()
		}
	})
}

func TestDocumentOfOtherDraftIsRefused(t *testing.T) {
	for _, head := range []string{`"version":1`, `"version":2`, fmt.Sprint(`"version":1,"draft":`, draft.Number+1)} {
		data := fmt.Appendf(nil, `{%s,"sha256":%q,"content":{}}`, head, checksum([]byte("{}")))
		if err := decodeDocument(data, new(struct{})); !errors.Is(err, draft.ErrOther) || !errors.Is(err, errVersion) {
			t.Errorf("decodeDocument(%s) = %v, want ErrOther and errVersion", data, err)
		}
	}
}
