package activity

import (
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestLogBufferRecordsWhatIsLogged(t *testing.T) {
	var out strings.Builder
	log, buffer := CaptureLog(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug})))
	if _, again := CaptureLog(log.With("a", 1)); again != buffer {
		t.Error("CaptureLog of a capturing logger returned a second buffer")
	}
	log.Debug("detail")
	dial := slog.GroupValue(slog.Any("error", errors.New("refused")))
	log.With("shard", 3).WithGroup("peer").With("name", "n2").Warn("peer down", "dial", dial)
	entries := buffer.after(0)
	want := []Attribute{{"shard", "3"}, {"peer.name", "n2"}, {"peer.dial.error", "refused"}}
	if len(entries) != 1 || entries[0].Level != "WARN" || entries[0].Message != "peer down" || !slices.Equal(entries[0].Attributes, want) {
		t.Errorf("entries = %+v, want one warning with %v", entries, want)
	}
	if !strings.Contains(out.String(), "detail") || !strings.Contains(out.String(), "peer.dial.error=refused") {
		t.Errorf("the wrapped logger wrote %q, want both records", out.String())
	}
}

type secret string

func (secret) MarshalText() ([]byte, error) { return []byte("hidden"), nil }

func TestLogBufferHonorsMarshalText(t *testing.T) {
	log, buffer := captureOnly()
	log.Info("line", "key", secret("hunter2"), "missing", (*secret)(nil))
	if got, want := buffer.after(0)[0].Attributes, []Attribute{{"key", "hidden"}, {"missing", "<nil>"}}; !slices.Equal(got, want) {
		t.Errorf("attributes = %v, want %v", got, want)
	}
}

// captureOnly returns a logger whose output is read only from the buffer.
func captureOnly() (*slog.Logger, *LogBuffer) {
	return CaptureLog(slog.New(slog.NewTextHandler(new(strings.Builder), nil)))
}

func TestLogBufferIsBounded(t *testing.T) {
	log, buffer := captureOnly()
	const total = 2*maxLogEntries + 7
	for i := 1; i <= total; i++ {
		log.Info("line", "i", i)
	}
	entries := buffer.after(0)
	if len(entries) != maxLogEntries {
		t.Fatalf("the buffer has %d entries, want %d", len(entries), maxLogEntries)
	}
	for i, e := range entries {
		if want := total - maxLogEntries + 1 + i; e.Number != uint64(want) || e.Attributes[0].Value != strconv.Itoa(want) {
			t.Fatalf("entry %d = %+v, want number %d", i, e, want)
		}
	}
	if got := buffer.after(total + 1); len(got) != 0 {
		t.Errorf("entries after a number that does not exist yet = %+v, want none", got)
	}

	log.Info("large", "first", strings.Repeat("x", 1<<20), "second", 2)
	log.Info("many", "group", slog.GroupValue(slices.Repeat([]slog.Attr{slog.String("k", "")}, 1000)...))
	for _, e := range buffer.after(total) {
		size := len(e.Message)
		for _, a := range e.Attributes {
			size += len(a.Key) + len(a.Value)
		}
		if !e.Truncated || size > maxEntryBytes || len(e.Attributes) > maxAttributes {
			t.Errorf("entry %q has %d bytes in %d attributes, and Truncated = %v", e.Message, size, len(e.Attributes), e.Truncated)
		}
	}
}
