package examples

import (
	"fmt"
	"io/fs"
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

// pages returns the files of the documentation, from here.
func pages(t *testing.T) []string {
	t.Helper()
	pages, err := filepath.Glob("../*/*.md")
	if err != nil || len(pages) < 5 {
		t.Fatalf("the pages in docs are %v, %v", pages, err)
	}
	return append(pages, "../../README.md")
}

// Code in the pages is part of a program here, which is compiled and tested with all others.
func TestCodeInPagesIsCompiled(t *testing.T) {
	var programs []string
	err := filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		source, err := os.ReadFile(path)
		programs = append(programs, string(source))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	blocks := 0
	for _, page := range pages(t) {
		for _, block := range doctest.Blocks(t, page, "go") {
			blocks++
			if !slices.ContainsFunc(programs, func(program string) bool { return strings.Contains(program, block) }) {
				t.Errorf("this code in %s is in no program:\n%s", page, block)
			}
		}
	}
	if blocks == 0 {
		t.Error("the pages have no code")
	}
}

var (
	code       = regexp.MustCompile("(?ms)^```.*?^```$|`[^`\n]*`")
	link       = regexp.MustCompile(`\]\(([^):#]*)(#[^)]*)?\)`)
	heading    = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInLinks = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// Links between the pages lead to what is there.
func TestLinksInPages(t *testing.T) {
	for _, page := range pages(t) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, l := range link.FindAllStringSubmatch(code.ReplaceAllString(string(text), ""), -1) {
			target := page
			if l[1] != "" {
				target = filepath.Join(filepath.Dir(page), l[1])
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s links to %s: %v", page, l[1], err)
			} else if l[2] != "" && !hasHeading(t, target, l[2][1:]) {
				t.Errorf("%s links to %s%s: there is no such heading", page, l[1], l[2])
			}
		}
	}
}

func hasHeading(t *testing.T, page, anchor string) bool {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range heading.FindAllStringSubmatch(string(text), -1) {
		if strings.ReplaceAll(notInLinks.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-") == anchor {
			return true
		}
	}
	return false
}

// The guide's table of limits has the values that hold.
func TestLimitsInTheGuide(t *testing.T) {
	text, err := os.ReadFile("../guides/classes.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, limit := range []struct {
		name  string // begins the row
		value string
		err   string // ends it
	}{
		{"key", "1 to " + number(actor.MaxKeyBytes) + " bytes of UTF-8", "ErrKey"},
		{"value", mib(actor.MaxValueBytes), "ErrValueTooLarge"},
		{"writes between two outside waits", mib(actor.MaxBatchBytes), "ErrBatchTooLarge"},
		{"keys in one ", number(actor.MaxKeysPerCall), "ErrTooManyKeys"},
		{"result of one ", mib(actor.MaxListBytes), "ErrListTooLarge"},
		{"an event without an outside wait", fmt.Sprint(actor.DefaultHandlerTimeout.Seconds(), " s "), "handler_timeout"},
		{"sections of ", number(actor.MaxBlocks), "ErrTooManyBlocks"},
		{"pending work of one object", number(actor.MaxPending), "ErrTooMuchPending"},
		{"a run of ", fmt.Sprint(actor.DefaultAlarmTimeout.Minutes(), " min "), "runs again"},
		{"name of an object", "1 to " + number(actor.MaxNameBytes) + " bytes", "ErrBadName"},
		{"events that wait", number(actor.DefaultMailbox), "mailbox_full"},
		{"sockets of one object", number(actor.MaxSockets), "ErrTooManySockets"},
		{"message from a client", mib(holdfast.Config{}.WithDefaults().Limits.MessageBytes), "1009"},
		{"message to a client", mib(actor.MaxFrameBytes), "ErrFrameTooLarge"},
		{"tags of a socket", fmt.Sprint(actor.MaxTags, ", of 1 to ", actor.MaxTagBytes, " bytes"), "ErrTags"},
		{"attachment of a socket", fmt.Sprint(actor.MaxAttachmentBytes>>10, " KiB"), "ErrAttachmentTooLarge"},
		{"text and answer of ", number(actor.MaxAutoReplyBytes), "ErrAutoReply"},
		{"reason of a close", number(actor.MaxReasonBytes), "ErrCloseCode"},
		{"objects in memory", number(holdfast.Config{}.WithDefaults().Limits.Objects), "overloaded"},
	} {
		row := regexp.MustCompile(`(?m)^\| ` + limit.name + `[^|]*\|([^|]*)\|([^|]*)\|$`).FindStringSubmatch(string(text))
		if row == nil || !strings.HasPrefix(row[1]+" ", " "+limit.value) || !strings.Contains(row[2], limit.err) {
			t.Errorf("the row of %q is %q, want %s and %s", limit.name, row, limit.value, limit.err)
		}
	}
}

func mib(bytes int) string { return fmt.Sprint(bytes>>20, " MiB") }

// number returns a number as the pages write it: 32,768.
func number(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", number(n/1000), n%1000)
}
