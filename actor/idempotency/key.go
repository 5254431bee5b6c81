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

// DefaultTTL is the default retention time of a stored response.
const DefaultTTL = 24 * time.Hour

const (
	headerKey      = "Idempotency-Key"
	headerReplayed = "Idempotency-Replayed"
	maxKeyBytes    = 255 // excluding quotes
)

// Key is a request's idempotency key. Retries with the same key take effect at most once.
type Key struct {
	Text        string
	Fingerprint record.Fingerprint
	Client      record.ClientID
	Evicted     []record.IdempotencyChange // records deleted to make room for this one
	// Replaced is the client's key, if the call carried it before Derive replaced it. Versions without
	// derived keys stored the call's response under that key.
	Replaced string
}

// scopedPrefix starts the text of a key that belongs to an identity. No client can send this
// character in a key.
const scopedPrefix = "\x7f"

// Scope makes the key private to an authenticated client, so that no other client can replay its
// response or block it. It does nothing for an anonymous client.
func (k *Key) Scope(id actor.Identity) {
	if id.Anonymous() {
		return
	}
	sum := sha256.Sum256([]byte(k.Text + "\x00" + id.Key()))
	k.Text, k.Replaced = scopedPrefix+base64.RawURLEncoding.EncodeToString(sum[:]), ""
}

// HasKey reports whether r has an idempotency key that applies. Keys are ignored on WebSocket
// upgrades. On safe methods such as GET, only keys made by Derive apply.
func HasKey(r *http.Request, socket actor.SocketID) bool {
	switch r.Method {
	case http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete:
		return len(r.Header[headerKey]) > 0 && socket == actor.SocketID{}
	default:
		keys := r.Header[headerKey]
		return len(keys) > 0 && strings.HasPrefix(keys[0], derivedPrefix) && socket == actor.SocketID{}
	}
}

// derivedPrefix marks keys made by Derive. They apply to every HTTP method, because programs often
// modify an object with GET.
const derivedPrefix = "derived:"

// A CallKey is the idempotency key of a call that a request makes.
type CallKey [sha256.Size]byte

// CallKey returns the key for a name, which must be unique within the request.
func (k *Key) CallKey(name string) CallKey { return sha256.Sum256([]byte(k.Text + "\x00" + name)) }

// Overridden reports whether an outgoing call has a key other than k.
func (k *Key) Overridden(call *http.Request) bool {
	own, hasKey := parse(call.Header.Get(headerKey))
	return hasKey && own != k.Text
}

// Derive sets the idempotency key of an outgoing call. k is the key of the request that makes the call,
// and every retry must give the call the same key.
//
// The header also carries k's fingerprint, which becomes part of the call's fingerprint. Otherwise a
// client could reuse the stored result of one call, such as a payment, for many different requests.
// Its format is derived:HASH.FINGERPRINT[.REPLACED], with all fields in base64url.
func (k *Key) Derive(call *http.Request, key CallKey) {
	own, hasKey := parse(call.Header.Get(headerKey))
	encode := base64.RawURLEncoding.EncodeToString
	value := derivedPrefix + encode(key[:]) + "." + encode(k.Fingerprint[:])
	if hasKey {
		value += "." + encode([]byte(own))
	}
	call.Header.Set(headerKey, value)
}

// KeyOf returns the key of r, or nil if it has none. It returns actor.ErrIdempotencyKey if the
// header is malformed or repeated.
func KeyOf(r *http.Request, socket actor.SocketID, body []byte) (*Key, error) {
	if !HasKey(r, socket) {
		return nil, nil
	}
	values := r.Header[headerKey]
	if len(values) != 1 {
		return nil, actor.ErrIdempotencyKey
	}
	value, replaced := cutReplaced(values[0])
	text, ok := parse(value)
	if !ok {
		return nil, actor.ErrIdempotencyKey
	}
	key := &Key{Text: text, Fingerprint: fingerprintOf(r, body), Replaced: replaced}
	if own, parent, ok := strings.Cut(text, "."); ok && strings.HasPrefix(text, derivedPrefix) {
		key.Text, key.Fingerprint = own, sha256.Sum256(append([]byte(parent), key.Fingerprint[:]...))
	}
	return key, nil
}

// cutReplaced removes the optional last field from a header value made by Derive, and decodes it. Any
// other value is returned unchanged.
func cutReplaced(value string) (rest, replaced string) {
	if !strings.HasPrefix(value, derivedPrefix) || strings.Count(value, ".") != 2 {
		return value, ""
	}
	dot := strings.LastIndexByte(value, '.')
	text, err := base64.RawURLEncoding.DecodeString(value[dot+1:])
	if err != nil || len(text) > maxKeyBytes {
		return value, ""
	}
	return value[:dot], string(text)
}

// parse accepts an RFC 8941 quoted string, or visible ASCII without quotes, backslashes or commas.
// The quoted and bare spellings denote the same key.
func parse(value string) (text string, ok bool) {
	inner, quoted := strings.CutPrefix(value, `"`)
	if quoted {
		text, ok = unquote(inner)
	} else {
		text, ok = value, !strings.ContainsFunc(value, notBare)
	}
	return text, ok && text != "" && len(text) <= maxKeyBytes
}

func notBare(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune(`"\,`, c) }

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
