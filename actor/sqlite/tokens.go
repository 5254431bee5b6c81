package sqlite

import (
	"strconv"
	"strings"
)

// token is a word, number, quoted text, parameter or punctuation character of a statement.
type token struct {
	text   string
	offset int // in the query
	depth  int // number of enclosing parentheses
}

func (t token) end() int { return t.offset + len(t.text) }

// is reports whether t is one of these keywords or characters, outside any parentheses.
func (t token) is(words ...string) bool {
	for _, word := range words {
		// The comparison of lengths excludes the non-ASCII letters that EqualFold maps to K and S.
		if t.depth == 0 && len(t.text) == len(word) && strings.EqualFold(t.text, word) {
			return true
		}
	}
	return false
}

func (t token) isParameter() bool { return strings.Contains("?:@$#", t.text[:1]) }

// tokenize returns the tokens of the first statement of query, and the text after its semicolon. It
// returns no tokens if quotes or parentheses do not match.
func tokenize(query string) (tokens []token, tail string) {
	depth := 0
	rest := skipBlank(query)
	for strings.HasPrefix(rest, ";") { // SQLite skips empty statements
		rest = skipBlank(rest[1:])
	}
	for rest != "" && rest[0] != ';' {
		n := tokenLength(rest)
		if rest[0] == ')' {
			depth--
		}
		if n == 0 || depth < 0 {
			return nil, ""
		}
		tokens = append(tokens, token{text: rest[:n], offset: len(query) - len(rest), depth: depth})
		if rest[0] == '(' {
			depth++
		}
		rest = skipBlank(rest[n:])
	}
	if depth > 0 {
		return nil, ""
	}
	return tokens, strings.TrimPrefix(rest, ";")
}

// tokenLength returns the length of the token that starts text, or 0 if it is not terminated.
func tokenLength(text string) int {
	through := func(from int, closer byte) int {
		if i := strings.IndexByte(text[from:], closer); i >= 0 {
			return from + i + 1
		}
		return 0
	}
	switch first := text[0]; first {
	case '[':
		return through(1, ']')
	case '\'', '"', '`':
		n := through(1, first)
		for n > 0 && n < len(text) && text[n] == first { // a doubled quote stands for itself
			n = through(n+1, first)
		}
		return n
	case '?':
		return len(text) - len(strings.TrimLeft(text[1:], "0123456789"))
	case ':', '@', '$', '#': // a name may contain "::" and end with a suffix in parentheses, as in Tcl
		n := 1 + wordLength(text[1:])
		for strings.HasPrefix(text[n:], "::") {
			n += len("::") + wordLength(text[n+len("::"):])
		}
		if strings.HasPrefix(text[n:], "(") {
			return through(n, ')')
		}
		return n
	default:
		return max(1, wordLength(text))
	}
}

func wordLength(text string) int {
	return len(text) - len(strings.TrimLeftFunc(text, func(r rune) bool {
		return r == '_' || r == '$' || r >= 0x80 || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z'
	}))
}

// parameterNumbers returns the numbers that SQLite gives to the plain "?" parameters, by offset.
func parameterNumbers(tokens []token) map[int]int {
	numbers, named, highest := make(map[int]int), make(map[string]bool), 0
	for _, t := range tokens {
		switch {
		case t.text == "?":
			highest++
			numbers[t.offset] = highest
		case t.text[0] == '?':
			n, _ := strconv.Atoi(t.text[1:]) // SQLite rejects a number that is out of range
			highest = max(highest, n)
		case t.isParameter() && !named[t.text]:
			named[t.text] = true
			highest++
		}
	}
	return numbers
}

// isBlank reports whether rest contains only whitespace and comments. Asking SQLite to prepare the
// text is unsafe, because that would execute a PRAGMA before the preceding statement has run.
func isBlank(rest string) bool { return skipBlank(rest) == "" }

// isDeletion reports whether the first statement of a valid query is a DELETE or a DROP.
func isDeletion(query string) bool {
	query = skipBlank(query)
	begins := func(keyword string) bool { return strings.EqualFold(query[:min(len(query), len(keyword))], keyword) }
	return begins("DELETE") || begins("DROP")
}

// skipBlank removes leading whitespace and comments.
func skipBlank(rest string) string {
	for {
		rest = strings.TrimLeft(rest, " \t\n\f\r")
		switch {
		case strings.HasPrefix(rest, "--"):
			_, rest, _ = strings.Cut(rest, "\n")
		case strings.HasPrefix(rest, "/*") && len(rest) > len("/*"):
			_, rest, _ = strings.Cut(rest[len("/*"):], "*/")
		default:
			return rest
		}
	}
}
