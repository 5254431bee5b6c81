package admin

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// MinTokenBytes is the minimum length of an admin token.
const MinTokenBytes = 16

// maxTokenBytes limits a token's length, so that the other request headers fit within headerBytes.
const maxTokenBytes = 4 << 10

// ParseToken returns the token in a file's content, without surrounding white space. Errors never
// include the content.
func ParseToken(content []byte) (string, error) {
	token := strings.TrimSpace(string(content))
	if len(token) < MinTokenBytes || len(token) > maxTokenBytes {
		return "", fmt.Errorf("transport: admin token of %d bytes, want %d to %d", len(token), MinTokenBytes, maxTokenBytes)
	}
	if strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", errors.New("transport: admin token: want printable ASCII without spaces")
	}
	return token, nil
}

// Names of the operators that have no entry in a token list.
const (
	adminName = "admin" // the holder of Config.Token
	localName = "local" // a local process, on a node without tokens
)

const (
	maxNameBytes   = 64
	nameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_@"
)

// Tokens is an immutable list of named tokens. It holds only their hashes, so the time of a lookup
// reveals nothing that helps to guess a token.
type Tokens struct {
	byHash map[[sha256.Size]byte]operator
}

// ParseTokens parses lines of the form "NAME ROLE[,ROLE] SHA256", where SHA256 is the hash of the
// token in hexadecimal. Empty lines and lines that begin with # are ignored. A name may appear more
// than once, so that its token can be replaced without a gap. Errors never include the content.
func ParseTokens(content string) (*Tokens, error) {
	t := &Tokens{byHash: make(map[[sha256.Size]byte]operator)}
	for i, line := range strings.Split(content, "\n") {
		if fields := strings.Fields(line); len(fields) > 0 && !strings.HasPrefix(fields[0], "#") {
			if err := t.add(fields); err != nil {
				return nil, fmt.Errorf("transport: admin tokens: line %d: %w", i+1, err)
			}
		}
	}
	return t, nil
}

func (t *Tokens) add(fields []string) error {
	if len(fields) != 3 {
		return errors.New("want NAME ROLE[,ROLE] SHA256")
	}
	if err := checkName(fields[0]); err != nil {
		return err
	}
	role, err := ParseRole(fields[1])
	if err != nil {
		return err
	}
	decoded, err := hex.DecodeString(fields[2])
	if err != nil || len(decoded) != sha256.Size {
		return errors.New("want the SHA-256 hash of the token as 64 hexadecimal digits, not the token itself")
	}
	hash := [sha256.Size]byte(decoded)
	if _, ok := t.byHash[hash]; ok {
		return errors.New("an earlier line has the same token")
	}
	t.byHash[hash] = operator{name: fields[0], role: role}
	return nil
}

func checkName(name string) error {
	if name == "" || len(name) > maxNameBytes || strings.Trim(name, nameCharacters) != "" || name == adminName || name == localName {
		return fmt.Errorf("invalid name: want 1 to %d letters, digits, '.', '-', '_' or '@', other than %s and %s",
			maxNameBytes, adminName, localName)
	}
	return nil
}

// TokenLine returns the line that grants a role to a token; see [ParseTokens].
func TokenLine(name string, role Role, token string) (string, error) {
	if err := checkName(name); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s %s %x\n", name, role, sha256.Sum256([]byte(token))), nil
}
