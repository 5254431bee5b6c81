package auth

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	// keyPrefix starts every API key, so that secret scanners can recognize one.
	keyPrefix = "hf_"
	// keySubjectPrefix starts the subject of an API key. No other credential may have such a subject.
	keySubjectPrefix = "key:"
	keyIssuer        = "holdfast:api-key"
	// minKeyBytes keeps a word from being a key if somebody lists its hash.
	minKeyBytes = 16
)

var keyName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// NewAPIKey returns a random API key and the line of the keys file that accepts it.
func NewAPIKey(name string) (key, line string, _ error) {
	if !keyName.MatchString(name) {
		return "", "", fmt.Errorf("key name %q: want 1 to 64 letters, digits, '.', '-' or '_', beginning with a letter or digit", name)
	}
	var secret [32]byte
	rand.Read(secret[:]) // cannot fail
	key = keyPrefix + base64.RawURLEncoding.EncodeToString(secret[:])
	return key, fmt.Sprintf("%s %x\n", name, hashToken(key)), nil
}

type tokenHash [sha256.Size]byte

func hashToken(token string) tokenHash { return sha256.Sum256([]byte(token)) }

// apiKeys maps the hashes of API keys to their owners. The timing of a lookup can reveal only parts
// of a hash, which do not help to find a random key.
type apiKeys struct{ byHash map[tokenHash]*principal }

func (k *apiKeys) has(subject string) bool {
	for _, p := range k.byHash {
		if p.Identity.Subject == subject {
			return true
		}
	}
	return false
}

// parseAPIKeys reads lines of the form "NAME SHA256HEX". A name may have several keys, which allows
// rotation. Errors do not quote the line, because it may hold a key instead of its hash.
func parseAPIKeys(text string) (*apiKeys, error) {
	keys := &apiKeys{byHash: make(map[tokenHash]*principal)}
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		sum, err := hex.DecodeString(fields[len(fields)-1])
		if len(fields) != 2 || !keyName.MatchString(fields[0]) || err != nil || len(sum) != sha256.Size {
			return nil, fmt.Errorf("line %d: want a name and the hexadecimal SHA-256 of a key, as the api-key command writes them", i+1)
		}
		hash, subject := tokenHash(sum), keySubjectPrefix+fields[0]
		if keys.byHash[hash] != nil {
			return nil, fmt.Errorf("line %d: the same key appears on an earlier line", i+1)
		}
		keys.byHash[hash] = &principal{
			Credential: Credential{Identity: actor.Identity{Issuer: keyIssuer, Subject: subject}},
			claims:     claimValues{"sub": {subject}}, apiKey: &hash,
		}
	}
	return keys, nil
}
