package urlpath

import (
	"net/url"
	"strconv"
	"strings"
)

// Normalize returns the normal form of an escaped path (RFC 3986, section 6.2.2). It decodes unreserved
// characters, writes other escapes in upper case, and escapes the bytes that a path must not contain.
// Neither net/url nor a WHATWG URL parser changes the result, unless it has dot segments. Normalize
// reports false for a malformed escape.
func Normalize(escaped string) (_ string, ok bool) {
	const hex = "0123456789ABCDEF"
	start := 0
	for start < len(escaped) && isLiteral(escaped[start]) {
		start++
	}
	if start == len(escaped) {
		return escaped, true
	}
	normal := []byte(escaped[:start])
	for i := start; i < len(escaped); i++ {
		c, literal := escaped[i], isLiteral(escaped[i])
		if c == '%' {
			value, err := strconv.ParseUint(escaped[i+1:min(i+3, len(escaped))], 16, 8)
			if i += 2; err != nil || i >= len(escaped) {
				return "", false
			}
			c, literal = byte(value), isUnreserved(byte(value))
		}
		if literal {
			normal = append(normal, c)
		} else {
			normal = append(normal, '%', hex[c>>4], hex[c&0xf])
		}
	}
	return string(normal), true
}

func isUnreserved(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '-' || c == '.' || c == '_' || c == '~'
}

// isLiteral reports whether c may appear in a path without an escape. Browsers and net/url also allow
// brackets.
func isLiteral(c byte) bool { return isUnreserved(c) || strings.IndexByte("/!$&'()*+,;=:@[]", c) >= 0 }

// HasDotSegment reports whether a normal path has a segment "." or "..". Some handlers resolve such
// segments and others do not.
func HasDotSegment(path string) bool {
	if !strings.Contains(path, "/.") {
		return false
	}
	for segment := range strings.SplitSeq(path, "/") {
		if segment == "." || segment == ".." {
			return true
		}
	}
	return false
}

// Ambiguous reports whether a handler that decodes a normal path before it splits it may find other
// segments. The path could then name a resource outside the prefix that it appears to have.
func Ambiguous(path string) bool {
	decoded, err := url.PathUnescape(path)
	return err != nil || HasDotSegment(path) || strings.Count(decoded, "/") != strings.Count(path, "/") ||
		strings.ContainsFunc(decoded, func(c rune) bool { return c == '\\' || c < ' ' })
}
