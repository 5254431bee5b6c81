package idempotency

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// DefaultTTL is how long the answer to a call with a key is kept.
const DefaultTTL = 24 * time.Hour

const (
	headerKey      = "Idempotency-Key"
	headerReplayed = "Idempotency-Replayed"
	maxKey         = 255 // bytes of a key, without quotes
)

// Key is the key under which a call takes effect once, however often its
// client sends it.
type Key struct {
	Text        string
	Fingerprint record.Fingerprint
	Client      record.ClientID
	Evicted     []record.IdempotencyChange // records that go for this one
}

// HasKey reports whether the call has a key that counts. Calls that are
// harmless to repeat, and those for a socket, have none.
func HasKey(r *http.Request, socket actor.SocketID) bool {
	switch r.Method {
	case http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete:
		return len(r.Header[headerKey]) > 0 && socket == actor.SocketID{}
	default:
		keys := r.Header[headerKey]
		return len(keys) > 0 && strings.HasPrefix(keys[0], derivedPrefix) && socket == actor.SocketID{}
	}
}

// derivedPrefix starts the keys that Derive makes. They count with every HTTP method, because
// programs often change an object with GET.
const derivedPrefix = "derived:"

// Derive gives call, which is made on behalf of a request with key k, a key of its own. name must
// identify the call within that request, and be the same when the request is retried. A call for
// which the program has chosen another key keeps it.
func (k *Key) Derive(call *http.Request, name string) {
	if own, ok := parse(call.Header.Get(headerKey)); ok && own != k.Text {
		return
	}
	sum := sha256.Sum256([]byte(k.Text + "\x00" + name))
	call.Header.Set(headerKey, derivedPrefix+base64.RawURLEncoding.EncodeToString(sum[:]))
}

// KeyOf returns the key of a call, nil if it has none.
func KeyOf(r *http.Request, socket actor.SocketID, body []byte) (*Key, error) {
	if !HasKey(r, socket) {
		return nil, nil
	}
	values := r.Header[headerKey]
	if len(values) != 1 {
		return nil, actor.ErrIdempotencyKey
	}
	text, ok := parse(values[0])
	if !ok {
		return nil, actor.ErrIdempotencyKey
	}
	return &Key{Text: text, Fingerprint: fingerprintOf(r, body)}, nil
}

// parse reads a key: a string of RFC 8941, in quotes, or visible ASCII
// without quotes, backslashes and commas. Both forms of the same text are the same key.
func parse(value string) (text string, ok bool) {
	inner, quoted := strings.CutPrefix(value, `"`)
	if quoted {
		text, ok = unquote(inner)
	} else {
		text, ok = value, !strings.ContainsFunc(value, notBare)
	}
	return text, ok && text != "" && len(text) <= maxKey
}

func notBare(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune(`"\,`, c) }

// unquote reads the rest of a string after its first quote.
func unquote(inner string) (string, bool) {
	var text strings.Builder
	for i := 0; i < len(inner); i++ {
		switch c := inner[i]; {
		case c < ' ' || c > '~':
			return "", false
		case c == '"':
			return text.String(), i == len(inner)-1
		case c == '\\':
			if i++; i == len(inner) || inner[i] != '"' && inner[i] != '\\' {
				return "", false
			}
			text.WriteByte(inner[i])
		default:
			text.WriteByte(c)
		}
	}
	return "", false
}

func fingerprintOf(r *http.Request, body []byte) (f record.Fingerprint) {
	hash := sha256.New()
	var length [8]byte
	for _, field := range []string{r.Method, r.URL.RequestURI()} {
		binary.BigEndian.PutUint64(length[:], uint64(len(field)))
		hash.Write(length[:])
		hash.Write([]byte(field))
	}
	hash.Write(body)
	hash.Sum(f[:0])
	return f
}
