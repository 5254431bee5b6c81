package examples

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	fencedCode   = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	relativeLink = regexp.MustCompile(`\]\(([^\s):#]*)(?:#([^)]*))?\)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// Relative links and their anchors resolve in every Markdown file of the repository.
func TestMarkdownLinks(t *testing.T) {
	links := 0
	for _, page := range repositoryFiles(t, ".md") {
		for _, link := range relativeLink.FindAllStringSubmatch(inline.ReplaceAllString(readProse(t, page), ""), -1) {
			links++
			target, path, anchor := page, link[1], link[2]
			if path != "" {
				target = filepath.Join(filepath.Dir(page), path)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s links to %s: %v", page, path, err)
			} else if anchor != "" && !slices.Contains(anchors(readProse(t, target)), anchor) {
				t.Errorf("%s links to %s#%s: no such heading", page, path, anchor)
			}
		}
	}
	if links < 100 {
		t.Errorf("found only %d links: the pattern no longer matches the pages", links)
	}
}

// repositoryFiles returns the files with an extension, except dependencies and build output.
func repositoryFiles(t *testing.T, extension string) (files []string) {
	t.Helper()
	err := filepath.WalkDir("../..", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "node_modules"}, entry.Name()):
			return fs.SkipDir
		case filepath.Ext(path) == extension:
			files = append(files, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// readProse returns a Markdown file without its fenced code blocks.
func readProse(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return fencedCode.ReplaceAllString(string(text), "")
}

// anchors returns the anchors that GitHub derives from the headings.
func anchors(markdown string) (ids []string) {
	for _, h := range heading.FindAllStringSubmatch(markdown, -1) {
		ids = append(ids, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-"))
	}
	return ids
}
