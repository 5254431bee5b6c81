// Package doctest has tests run the commands that pages show, and compare what they
// print. It knows curl as the pages use it, for machines that have none.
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

// Blocks returns the code blocks of a page in that language.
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

// Check runs the commands of a block and compares what they print. The replacer puts the
// addresses of the test in place of those in the page.
func Check(tb testing.TB, client *http.Client, addresses *strings.Replacer, block string) {
	tb.Helper()
	for step := range strings.SplitSeq(strings.TrimPrefix(block, "$ "), "\n$ ") {
		command, want, _ := strings.Cut(step, "\n")
		got, err := curl(tb, client, addresses.Replace(command))
		if err != nil {
			tb.Errorf("%s: %v", command, err)
			continue
		}
		if withoutChance(got) != withoutChance(want) {
			tb.Errorf("%s prints\n%s\nthe page has\n%s", command, got, want)
		}
	}
}

// withoutChance replaces what differs from run to run, and the newline that a
// terminal would show.
func withoutChance(text string) string {
	for _, chance := range []struct{ pattern, name string }{
		{`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`, "<uuid>"},
		{`\b[0-9a-f]{64}\b`, "<id>"},
		{`\b1[0-9]{12}\b`, "<milliseconds>"},
	} {
		text = regexp.MustCompile(chance.pattern).ReplaceAllString(text, chance.name)
	}
	return strings.TrimSuffix(text, "\n")
}

// curl does what the command does with these flags: -X, -d, -H and -i.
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
			return "", fmt.Errorf("nobody knows what %q means", word)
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
	answer, err := io.ReadAll(response.Body)
	if head {
		return headOf(response) + string(answer), err
	}
	return string(answer), err
}

// headOf returns the head of an answer as pages show it: with those fields only that
// Holdfast returns a meaning to.
func headOf(response *http.Response) string {
	lines := []string{response.Proto + " " + response.Status}
	for _, name := range []string{"Idempotency-Replayed", "Holdfast-Session", "Retry-After"} {
		if value := response.Header.Get(name); value != "" {
			lines = append(lines, name+": "+value)
		}
	}
	return strings.Join(lines, "\n") + "\n\n"
}
