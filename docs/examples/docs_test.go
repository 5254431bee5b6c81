package examples

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/doctest"
)

// pages returns the paths of the user documentation.
func pages(t *testing.T) []string {
	t.Helper()
	pages, err := filepath.Glob("../*/*.md")
	if err != nil || len(pages) < 5 {
		t.Fatalf("the pages in docs are %v, %v", pages, err)
	}
	return append(pages, "../../README.md")
}

// Every Go block is an excerpt of a file that is compiled and tested.
func TestCodeInPagesIsCompiled(t *testing.T) {
	var programs []string
	for _, path := range repositoryFiles(t, ".go") {
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		programs = append(programs, string(source))
	}
	blocks := 0
	for _, page := range pages(t) {
		for _, block := range doctest.Blocks(t, page, "go") {
			blocks++
			if !slices.ContainsFunc(programs, func(program string) bool { return strings.Contains(program, block) }) {
				t.Errorf("this code in %s is not in any Go file:\n%s", page, block)
			}
		}
	}
	if blocks == 0 {
		t.Error("the pages have no code")
	}
}

// The reference's table of limits matches the code.
func TestLimitsInTheReference(t *testing.T) {
	text, err := os.ReadFile("../reference/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, limit := range []struct {
		name  string // prefix of the first column
		value string
		err   string // part of the last column
	}{
		{"key", "1 to " + number(actor.MaxKeyBytes) + " bytes of UTF-8", "ErrKey"},
		{"value", mib(actor.MaxValueBytes), "ErrValueTooLarge"},
		{"writes between two yield points", mib(actor.MaxBatchBytes), "ErrBatchTooLarge"},
		{"keys in one ", number(actor.MaxKeysPerCall), "ErrTooManyKeys"},
		{"result of one ", mib(actor.MaxListBytes), "ErrListTooLarge"},
		{"time between two yield points", fmt.Sprint(actor.DefaultHandlerTimeout.Seconds(), " s "), "handler_timeout"},
		{"pending operations of one object", number(actor.MaxPending), "ErrTooMuchPending"},
		{"a run of ", fmt.Sprint(actor.DefaultAlarmTimeout.Minutes(), " min "), "runs again"},
		{"name of an object", "1 to " + number(actor.MaxNameBytes) + " bytes", "ErrBadName"},
		{"queued events", number(actor.DefaultMailbox), "mailbox_full"},
		{"sockets of one object", number(actor.MaxSockets), "ErrTooManySockets"},
		{"message from a client", mib(holdfast.Config{}.WithDefaults().Limits.MessageBytes), "1009"},
		{"message to a client", mib(actor.MaxFrameBytes), "ErrFrameTooLarge"},
		{"tags of a socket", fmt.Sprint(actor.MaxTags, ", of up to ", actor.MaxTagBytes, " bytes"), "ErrTags"},
		{"attachment of a socket", fmt.Sprint(actor.MaxAttachmentBytes>>10, " KiB"), "ErrAttachmentTooLarge"},
		{"request and reply of ", number(actor.MaxAutoReplyBytes), "ErrAutoReply"},
		{"close reason", number(actor.MaxReasonBytes), "ErrCloseCode"},
		{"objects in memory", number(holdfast.Config{}.WithDefaults().Limits.Objects), "overloaded"},
	} {
		row := regexp.MustCompile(`(?m)^\| ` + limit.name + `[^|]*\|([^|]*)\|([^|]*)\|$`).FindStringSubmatch(string(text))
		if row == nil || !strings.HasPrefix(row[1]+" ", " "+limit.value) || !strings.Contains(row[2], limit.err) {
			t.Errorf("the row of %q is %q, want %s and %s", limit.name, row, limit.value, limit.err)
		}
	}
}

func mib(bytes int) string { return fmt.Sprint(bytes>>20, " MiB") }

// number formats n with thousands separators.
func number(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", number(n/1000), n%1000)
}
