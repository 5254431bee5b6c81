package archive

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// segmentVersion is the first byte of a log segment. The generation's name and the index after which
// the segment starts follow, and then the entries. An entry is its index, its time, that time's lead
// over Entry.At, the number of its batches, and the batches. Numbers are varints, and names and batches
// are prefixed with their length.
const segmentVersion = 1

// Mark identifies a log entry. The time tells apart entries that have the same index in different
// histories of a shard, which arise when a cluster is recovered or its disks are rolled back.
type Mark struct {
	Index uint64 `json:"index"`
	Time  int64  `json:"time"` // Unix nanoseconds by the leader's clock
}

// AppendEntry encodes a log entry for PutSegment. at is Entry.At.
func AppendEntry(dst []byte, mark Mark, at int64, batches [][]byte) []byte {
	dst = binary.AppendVarint(binary.AppendUvarint(dst, mark.Index), mark.Time)
	dst = binary.AppendUvarint(binary.AppendVarint(dst, mark.Time-at), uint64(len(batches)))
	for _, batch := range batches {
		dst = append(binary.AppendUvarint(dst, uint64(len(batch))), batch...)
	}
	return dst
}

// Entry is a decoded log entry. Its batches share memory with the encoded entry.
type Entry struct {
	Mark

	// At is a time before the entry was acknowledged, in Unix nanoseconds. It equals Time unless the
	// leader's clock was wrong. A restore ends before the first entry whose At is after the selected time.
	At      int64
	Batches [][]byte
	Rest    []byte // the encoded entries that follow
}

var errSegment = errors.New("the log segment is malformed")

// Entries decodes the results of AppendEntry. It ends after an error.
func Entries(data []byte) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for len(data) > 0 {
			e, ok := decodeEntry(data)
			if !ok {
				yield(Entry{}, errSegment)
				return
			}
			if data = e.Rest; !yield(e, nil) {
				return
			}
		}
	}
}

func decodeEntry(data []byte) (e Entry, ok bool) {
	r := field.NewReader(data)
	e.Index, e.Time = r.Uvarint(), r.Varint()
	e.At = e.Time - r.Varint()
	for range r.Count(len(actor.ID{})) { // a batch names its object
		e.Batches = append(e.Batches, r.Bytes(record.MaxBlobBytes))
	}
	e.Rest = r.Rest(len(data))
	return e, r.Done()
}

// Log identifies one generation of a shard's log: an unbroken sequence of entries from one history.
type Log struct {
	Cluster    string
	Shard      int
	Generation string // from NewID
}

func generationsDir(cluster string, shard int) string {
	return fmt.Sprintf("%s/log/%03d/", cluster, shard)
}

func (l Log) dir() string { return generationsDir(l.Cluster, l.Shard) + l.Generation + "/" }

// segment is a file with the entries of a generation that follow after, up to and including last.
// Segments can overlap.
type segment struct {
	File

	after uint64
	last  Mark
	at    int64 // Entry.At of the last entry
}

func segmentHeader(generation string, after uint64) []byte {
	return binary.AppendUvarint(field.AppendText([]byte{segmentVersion}, generation), after)
}

// PutSegment stores the encoded entries that follow the index after and end with last, whose Entry.At
// is at. A generation begins with a segment that has no entries.
func (a *Archive) PutSegment(ctx context.Context, l Log, after uint64, last Mark, at int64, entries [][]byte) error {
	data := segmentHeader(l.Generation, after)
	for _, encoded := range entries {
		data = append(data, encoded...)
	}
	_, _, err := a.putNamed(ctx, fmt.Sprintf("%s%016x-%016x-%016x-%016x", l.dir(), last.Index, after, uint64(last.Time), uint64(at)), data)
	return err
}

// segments returns the segments whose last index is at least from, in the order of that index.
func (a *Archive) segments(ctx context.Context, l Log, from uint64) (all []segment, err error) {
	names, err := a.store.List(ctx, l.dir(), fmt.Sprintf("%016x", from))
	for _, name := range names {
		if s, ok := parseSegment(l.dir(), name); ok {
			all = append(all, s)
		}
	}
	return all, err
}

func parseSegment(dir, name string) (s segment, ok bool) {
	fields, file := splitName(dir, name)
	var numbers [4]uint64
	if len(fields) != len(numbers) {
		return s, false
	}
	for i, field := range fields {
		var err error
		if numbers[i], err = strconv.ParseUint(field, 16, 64); err != nil {
			return s, false
		}
	}
	return segment{File: file, after: numbers[1], last: Mark{Index: numbers[0], Time: int64(numbers[2])}, at: int64(numbers[3])}, true
}

// End returns the last entry of a generation, or false if the generation ends before the index from.
func (a *Archive) End(ctx context.Context, l Log, from uint64) (Mark, bool, error) {
	all, err := a.segments(ctx, l, from)
	if err != nil || len(all) == 0 {
		return Mark{}, false, err
	}
	return all[len(all)-1].last, true, nil
}

// Position states that a generation has a shard's entries up to Index, which include every write that
// was acknowledged before Time. It is what shows that the log of an idle shard is complete.
type Position struct {
	Shard      int       `json:"shard"`
	Generation string    `json:"generation"`
	Index      uint64    `json:"index"`
	Time       time.Time `json:"time"`
	// Serial orders the positions of a shard without a clock. Each owner takes the next number.
	Serial uint64 `json:"serial"`
	// Revision is the metadata revision of the generation's last seed. Only SeedShard has one.
	Revision uint64 `json:"revision,omitempty"`

	// Start is the entry after which the generation begins.
	Start Mark `json:"start"`
	// Depth is that of the shard's coverage, to which Time applies. Splits lists the generation's splits.
	Depth  int     `json:"depth"`
	Splits []Split `json:"splits,omitempty"`
}

// Split records that a generation has given half of its objects to a child. The child's generation that
// starts at Entry continues them.
type Split struct {
	Child int  `json:"child"`
	Entry Mark `json:"entry"` // zero if unknown
	// Time is that of the generation's last position before the split.
	Time time.Time `json:"time"`
}

func (p Position) newer(other Position) bool {
	return cmp.Or(cmp.Compare(p.Serial, other.Serial), cmp.Compare(p.Index, other.Index), p.Time.Compare(other.Time)) > 0
}

func positionsDir(cluster string) string { return cluster + "/positions/" }

// PutPositions replaces the positions that a node has recorded.
func (a *Archive) PutPositions(ctx context.Context, cluster, node string, positions []Position) error {
	return a.putDocument(ctx, positionsDir(cluster)+node+".json", positions)
}

// NodePositions holds the positions that each node has recorded, by node name.
type NodePositions map[string][]Position

// Newest returns the newest position of a shard, or the zero value.
func (n NodePositions) Newest(shard int) (newest Position) {
	for _, positions := range n {
		for _, p := range positions {
			if p.Shard == shard && p.newer(newest) {
				newest = p
			}
		}
	}
	return newest
}

// Positions returns the positions that the nodes of a cluster have recorded.
func (a *Archive) Positions(ctx context.Context, cluster string) (NodePositions, error) {
	return readDocuments[[]Position](ctx, a, positionsDir(cluster), nil)
}

// readDocuments returns the documents in dir by their names without the extension. It does not read
// those again that are in known.
func readDocuments[T any](ctx context.Context, a *Archive, dir string, known map[string]T) (map[string]T, error) {
	names, err := a.store.List(ctx, dir, "")
	if err != nil {
		return nil, err
	}
	all := make(map[string]T)
	for _, name := range names {
		base, ok := strings.CutSuffix(name, ".json")
		if !ok {
			continue
		}
		content, ok := known[base]
		if ok {
			all[base] = content
			continue
		}
		switch err := a.getDocument(ctx, dir+name, &content); {
		case err == nil:
			all[base] = content
		case errors.Is(err, errDocument):
			return nil, fmt.Errorf("%w; delete it to proceed without its information", err)
		case !errors.Is(err, fs.ErrNotExist): // it may have just been pruned
			return nil, err
		}
	}
	return all, nil
}

// Gap records that a generation ended at a position. The shard's later states cannot be restored until
// the next full backup has finished. Its JSON encoding is stable.
type Gap struct {
	Position

	Cluster  string    `json:"cluster"`
	Detected time.Time `json:"detected"`
}

func gapsDir(cluster string) string { return cluster + "/gaps/" }

// PutGap records a gap. It replaces an earlier record for the same generation.
func (a *Archive) PutGap(ctx context.Context, gap Gap) error {
	return a.putDocument(ctx, gapsDir(gap.Cluster)+gap.Generation+".json", gap)
}

func (a *Archive) gaps(ctx context.Context, cluster string, known []Gap) ([]Gap, error) {
	byName := make(map[string]Gap, len(known))
	for _, gap := range known {
		byName[gap.Generation] = gap
	}
	byName, err := readDocuments(ctx, a, gapsDir(cluster), byName)
	return slices.SortedFunc(maps.Values(byName), func(a, b Gap) int { return cmp.Or(a.Time.Compare(b.Time), a.Shard-b.Shard) }), err
}
