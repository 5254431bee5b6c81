// Package doctest runs the curl commands shown in the documentation and checks their output. It
// emulates curl, which need not be installed.
package doctest

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
)

// Blocks returns the code blocks of the given language in a Markdown file.
func Blocks(tb testing.TB, page, language string) []string {
	tb.Helper()
	data, err := os.ReadFile(page)
	if err != nil {
		tb.Fatal(err)
	}
	var blocks []string
	for _, match := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllStringSubmatch(string(data), -1) {
		blocks = append(blocks, match[1])
	}
	return blocks
}

// Check runs the commands of a console block and compares their output with the block. It first
// uses the replacer to change the documented addresses to those of the test's servers.
func Check(tb testing.TB, client *http.Client, addresses *strings.Replacer, block string) {
	tb.Helper()
	for step := range strings.SplitSeq(strings.TrimPrefix(block, "$ "), "\n$ ") {
		command, want, _ := strings.Cut(step, "\n")
		got, err := curl(tb, client, addresses.Replace(command))
		if err != nil {
			tb.Errorf("%s: %v", command, err)
			continue
		}
		if normalize(got) != normalize(want) {
			tb.Errorf("%s prints\n%s\nthe page has\n%s", command, got, want)
		}
	}
}

// normalize masks IDs and timestamps and removes the trailing newline.
func normalize(text string) string {
	for _, mask := range []struct{ pattern, name string }{
		{`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`, "<uuid>"},
		{`\b[0-9a-f]{64}\b`, "<id>"},
		{`\b1[0-9]{12}\b`, "<milliseconds>"},
	} {
		text = regexp.MustCompile(mask.pattern).ReplaceAllString(text, mask.name)
	}
	return strings.TrimSuffix(text, "\n")
}

// curl emulates a curl command. It supports -X, -d, -H and -i.
func curl(tb testing.TB, client *http.Client, command string) (string, error) {
	tb.Helper()
	method, url, body, head := http.MethodGet, "", "", false
	header := make(http.Header)
	words := regexp.MustCompile(`'([^']*)'|(\S+)`).FindAllStringSubmatch(command, -1)
	for i := 0; i < len(words); i++ {
		word := words[i][1] + words[i][2]
		switch {
		case i == 0 && word == "curl":
		case word == "-i":
			head = true
		case word == "-X" && i+1 < len(words):
			i++
			method = words[i][2]
		case word == "-d" && i+1 < len(words):
			i++
			method, body = http.MethodPost, words[i][1]+words[i][2]
			header.Set("Content-Type", "application/x-www-form-urlencoded")
		case word == "-H" && i+1 < len(words):
			i++
			name, value, _ := strings.Cut(words[i][1], ": ")
			header.Set(name, value)
		case strings.HasPrefix(word, "http://"):
			url = word
		default:
			return "", fmt.Errorf("unsupported curl argument %q", word)
		}
	}
	request, err := http.NewRequestWithContext(tb.Context(), method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header = header
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	output, err := io.ReadAll(response.Body)
	if head {
		return formatHeaders(response) + string(output), err
	}
	return string(output), err
}

// formatHeaders returns the status line and the headers that the documentation shows.
func formatHeaders(response *http.Response) string {
	lines := []string{response.Proto + " " + response.Status}
	for _, name := range []string{"Idempotency-Replayed", "Holdfast-Session", "Retry-After"} {
		if value := response.Header.Get(name); value != "" {
			lines = append(lines, name+": "+value)
		}
	}
	return strings.Join(lines, "\n") + "\n\n"
}
