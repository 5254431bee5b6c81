package inspect

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/internal/field"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// A dump is a series of pages. A page holds whole objects of one shard and comes from that shard's owner. The node
// that serves the dump passes a page on only once it has all of it, so it can ask another owner for it.
const (
	dumpPageObjects = 1000
	dumpPageBytes   = 1 << 20 // a page takes no further object above this size
	// dumpPatience is how long a page is requested again. dumpStall is how long an owner may send nothing.
	dumpPatience = time.Minute
	dumpStall    = 15 * time.Second
)

// The types of a DumpLine.
const (
	LineObject = "object" // begins an object
	LineKey    = "key"
	LineRow    = "row"
	LineCursor = "cursor" // ends a page
)

// DumpLine is a line of a dump. Its JSON encoding is stable.
type DumpLine struct {
	Type string `json:"type"`

	*admin.ObjectRef //nolint:embeddedstructfieldcheck // lines begin with their type. It is nil for LineCursor
	*Entry           // if the type is LineKey

	Table string                     `json:"table,omitempty"`
	Row   map[string]json.RawMessage `json:"row,omitempty"` // by column, with the values of a QueryResult
	// Next continues the dump after this page. It is missing after the last page.
	Next string `json:"next,omitempty"`
}

// Dump streams the keys and SQL rows of all objects of a class, one [DumpLine] per line. The request's query may
// have a cursor and include-private. Each object is a snapshot, and appears once if it has data throughout.
func (s *Service) Dump(class string) admin.StreamingResult {
	return s.limit(s.light, func(w http.ResponseWriter, r *http.Request) error {
		ids, ok := s.cfg.Host.IDs(class)
		if !ok {
			return unknownClass(class)
		}
		query := r.URL.Query()
		query.Set("class", ids.IDName())
		w.Header().Set("Content-Type", "application/jsonl")
		for {
			cursor, err := parseDumpCursor(query.Get("cursor"))
			if err != nil {
				return err
			}
			page, err := s.fetchPage(r.Context(), int(cursor[0].Shard), query)
			if err != nil {
				return err
			}
			next, err := copyPage(w, page)
			if err = errors.Join(err, page.Close()); err != nil || next == "" {
				return err
			}
			query.Set("cursor", next)
		}
	})
}

// dumpCursor lists the objects that remain to be dumped, as disjoint parts. It starts with one part for all
// objects. A part is divided until it matches a shard, so a split during the dump neither skips nor repeats an object.
type dumpCursor []dumpPart

type dumpPart struct {
	placement.Coverage

	after string // the sort key up to which its objects have been dumped
}

func parseDumpCursor(text string) (cursor dumpCursor, _ error) {
	if text == "" {
		return dumpCursor{{}}, nil
	}
	data, err := base64.RawURLEncoding.DecodeString(text)
	r := field.NewReader(data)
	for r.Len() > 0 && !r.Failed() && len(cursor) <= placement.MaxDepth {
		shard := placement.ShardID(min(r.Uvarint(), placement.MaxShards))
		part := dumpPart{placement.Coverage{Shard: shard, Depth: int(r.Byte())}, r.Text(field.NoLimit)}
		if cursor = append(cursor, part); !part.Valid() {
			r.Fail()
		}
	}
	if err != nil || !r.Done() || len(cursor) == 0 {
		return nil, errorResponse(http.StatusBadRequest, "bad_cursor", "The cursor must be the value of 'next' in a line of the dump.")
	}
	return cursor, nil
}

func (c dumpCursor) encode() string {
	var data []byte
	for _, part := range c {
		data = field.AppendText(append(binary.AppendUvarint(data, uint64(part.Shard)), byte(part.Depth)), part.after)
	}
	return base64.RawURLEncoding.EncodeToString(data)
}

// narrow divides the first part until it has the given depth.
func (c dumpCursor) narrow(depth int) dumpCursor {
	for c[0].Depth < depth {
		parent, child := c[0].Split()
		c = slices.Replace(c, 0, 1, dumpPart{parent, c[0].after}, dumpPart{child, c[0].after})
	}
	return c
}

// copyPage copies a page to w, and returns the cursor in its last line.
func copyPage(w http.ResponseWriter, page io.Reader) (next string, err error) {
	var last []byte
	for lines := bufio.NewReader(page); ; {
		line, err := lines.ReadBytes('\n')
		if err == io.EOF {
			break
		} else if err != nil {
			return "", err
		}
		if _, err := w.Write(line); err != nil {
			return "", err
		}
		last = line
	}
	var end DumpLine
	if err := json.Unmarshal(last, &end); err != nil || end.Type != LineCursor {
		return "", errors.New("a page of the dump has no end")
	}
	return end.Next, nil
}

// fetchPage returns a whole page, and waits for a failover if necessary. The caller must close it.
func (s *Service) fetchPage(ctx context.Context, shard int, query url.Values) (io.ReadCloser, error) {
	for deadline := (time.Time{}); ; {
		page, err := s.tryPage(ctx, shard, query)
		if failure, ok := errors.AsType[*admin.Error](err); err == nil || ok && failure.Code == dumpFailed {
			return page, err
		}
		if deadline.IsZero() {
			deadline = time.Now().Add(dumpPatience)
		}
		if time.Now().After(deadline) || !retry.Sleep(ctx, time.Second/2) {
			return nil, errorResponse(http.StatusServiceUnavailable, "unavailable", "Could not read shard %d: %v. Try again.", shard, err)
		}
	}
}

func (s *Service) tryPage(ctx context.Context, shard int, query url.Values) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stall := time.AfterFunc(dumpStall, cancel)
	defer stall.Stop()
	body, err := s.openPage(ctx, shard, query)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	content := progressReader{body, func() { stall.Reset(dumpStall) }}
	head, err := io.ReadAll(io.LimitReader(content, 2*dumpPageBytes))
	if err != nil || len(head) < 2*dumpPageBytes {
		return io.NopCloser(bytes.NewReader(head)), err
	}
	return s.cfg.Spool(placement.ShardID(shard), io.MultiReader(bytes.NewReader(head), content), -1)
}

// progressReader calls progress after each read.
type progressReader struct {
	io.Reader

	progress func()
}

// Read implements io.Reader.
func (p progressReader) Read(into []byte) (int, error) {
	defer p.progress()
	return p.Reader.Read(into)
}

// openPage asks the owner of a shard for a page.
func (s *Service) openPage(ctx context.Context, shard int, query url.Values) (io.ReadCloser, error) {
	owner, err := s.owner(ctx, inShard(uint32(shard)))
	if err != nil {
		return nil, err
	}
	if owner.Local {
		r, w := io.Pipe()
		written := make(chan struct{})
		go func() {
			defer close(written)
			w.CloseWithError(s.writePage(ctx, w, query))
		}()
		return pipedPage{r, written}, nil
	}
	request := (&http.Request{Method: http.MethodGet, URL: &url.URL{RawQuery: query.Encode()}}).WithContext(ctx)
	response, err := s.cfg.Peers.Endpoint.Forward(request, owner.Node, dumpPath, http.Header{})
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	defer response.Body.Close()
	var failure problem.Response
	_ = json.NewDecoder(io.LimitReader(response.Body, maxListedValueBytes)).Decode(&failure) // the status alone will do
	return nil, errorResponse(response.StatusCode, failure.Error.Code, "%s", cmp.Or(failure.Error.Message, response.Status))
}

// pipedPage is a page that a goroutine of this node writes.
type pipedPage struct {
	*io.PipeReader

	written <-chan struct{}
}

// Close waits for the goroutine.
func (p pipedPage) Close() error {
	defer func() { <-p.written }()
	return p.PipeReader.Close()
}

// dumpFailed is the code of an error that another attempt would repeat.
const dumpFailed = "dump_failed"

// writePage writes the page that follows the cursor. This node must own its shard.
func (s *Service) writePage(ctx context.Context, w io.Writer, query url.Values) error {
	cursor, err := parseDumpCursor(query.Get("cursor"))
	if err != nil {
		return err
	}
	var objects []store.ListedObject
	member := inShard(uint32(cursor[0].Shard))
	err = s.cfg.Host.ReadCommitted(ctx, []actor.ID{member}, func() (err error) {
		c := s.coverageOf(member)
		if cursor = cursor.narrow(c.Depth); cursor[0].Coverage != c {
			return errSplit
		}
		page := store.ObjectQuery{Class: query.Get("class"), After: cursor[0].after, Limit: dumpPageObjects}
		objects, err = s.cfg.Store.ListObjects([]uint32{uint32(c.Shard)}, page)
		return err
	})
	if err != nil {
		return unavailable(err)
	}
	out, next := &pageWriter{Writer: bufio.NewWriterSize(w, exportBufferBytes)}, cursor[1:]
	for i, o := range objects {
		target := record.Target{Class: query.Get("class"), Name: o.Name, ID: o.ID}
		err := s.withView(ctx, target, func(v view) error { return s.writeObject(ctx, out, v, query.Get("include-private") == "true") })
		if err != nil {
			return err
		}
		if out.bytes >= dumpPageBytes || i+1 == dumpPageObjects {
			cursor[0].after, next = o.SortKey(), cursor
			break
		}
	}
	return cmp.Or(out.line(DumpLine{Type: LineCursor, Next: next.encode()}), out.Flush())
}

// pageWriter writes lines and counts their bytes.
type pageWriter struct {
	*bufio.Writer

	bytes int
	err   error // of a write
}

func (p *pageWriter) line(l DumpLine) error {
	data, err := json.Marshal(l)
	if err != nil {
		return err
	}
	data = replaceLoneSurrogates(data)
	p.bytes += len(data)
	_, p.err = p.Write(append(data, '\n'))
	return p.err
}

// jsonEscape matches a surrogate pair, a lone surrogate, or the start of any other escape.
var jsonEscape = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|\\ud[89a-f]..|\\.`)

// replaceLoneSurrogates replaces them with U+FFFD, because tools such as jq reject the whole input otherwise.
func replaceLoneSurrogates(line []byte) []byte {
	if !bytes.Contains(line, []byte(`\ud`)) && !bytes.Contains(line, []byte(`\uD`)) {
		return line
	}
	return jsonEscape.ReplaceAllFunc(line, func(escape []byte) []byte {
		if len(escape) == len(`\ufffd`) {
			return []byte(`\ufffd`)
		}
		return escape
	})
}

func (s *Service) writeObject(ctx context.Context, out *pageWriter, v view, private bool) error {
	if !v.Stored {
		return nil
	}
	ref, db := v.ref(), s.database(v)
	if private {
		db.Private = nil
	}
	err := out.line(DumpLine{Type: LineObject, ObjectRef: &ref})
	keysErr := v.Keys("", "", func(key string, value []byte) bool {
		entry := newEntry(key, value, record.MaxBlobBytes, v.format)
		err = cmp.Or(err, ctx.Err(), out.line(DumpLine{Type: LineKey, ObjectRef: &ref, Entry: &entry}))
		return err == nil
	})
	if err = cmp.Or(err, keysErr); err == nil {
		err = db.EachRow(ctx, func(table string, columns []string, values []any) error {
			row := make(map[string]json.RawMessage, len(columns))
			for i, column := range columns {
				row[column] = encode(values[i])
			}
			return out.line(DumpLine{Type: LineRow, ObjectRef: &ref, Table: table, Row: row})
		})
	}
	if err == nil || out.err != nil || ctx.Err() != nil || errors.Is(err, actor.ErrOverloaded) {
		return err
	}
	return errorResponse(http.StatusUnprocessableEntity, dumpFailed,
		"Could not read the object %s %q: %v.", ref.Class, cmp.Or(ref.Name, ref.ID), err)
}
