package suite

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// match fails the test unless got equals pattern byte for byte, apart from these placeholders:
//
//	$uuid  a random UUID
//	$ms    a time in Unix milliseconds
//	$n     a non-negative integer
//	$text  any characters except quotes
//	$hex   hexadecimal digits
//	$any   anything
//
// It returns the values of the placeholders in order.
func match(t *testing.T, what, got, pattern string) []string {
	t.Helper()
	expression := strings.NewReplacer(
		`\$uuid`, `([0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12})`,
		`\$ms`, `(\d{12,13})`,
		`\$n`, `(\d+)`,
		`\$text`, `([^"]+)`,
		`\$hex`, `([0-9a-f]+)`,
		`\$any`, `(.*)`,
	).Replace(regexp.QuoteMeta(pattern))
	found := regexp.MustCompile(`(?s)\A` + expression + `\z`).FindStringSubmatch(got)
	if found == nil {
		t.Fatalf("%s\n got %s\nwant %s", what, abbreviate(got), abbreviate(pattern))
	}
	return found[1:]
}

// number parses the value of a placeholder.
func number(t *testing.T, text string) int64 {
	t.Helper()
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
