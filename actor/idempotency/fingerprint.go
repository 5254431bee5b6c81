package idempotency

import (
	"crypto/sha256"
	"encoding/binary"
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// fingerprintOf hashes everything that a retry must repeat in order to get the stored response. An
// object can take any header for a credential, so a header is included unless it is known not to be one.
func fingerprintOf(r *http.Request, id actor.Identity, body []byte) (f record.Fingerprint) {
	var names []string
	for name := range r.Header {
		if !variesByAttempt(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	head := make([]byte, 0, 256)
	for _, text := range []string{r.Method, r.URL.RequestURI(), string(id.Claims)} {
		head = field.AppendText(head, text)
	}
	head = binary.AppendUvarint(head, uint64(len(names)))
	for _, name := range names {
		head = field.AppendText(field.AppendText(head, name), strings.Join(r.Header[name], ", "))
	}
	hash := sha256.New()
	hash.Write(head)
	hash.Write(body)
	hash.Sum(f[:0])
	return f
}

// variesByAttempt reports whether a header describes the delivery of a request, so that HTTP clients,
// proxies or the runtime may set it differently in a retry.
func variesByAttempt(name string) bool {
	switch name {
	case requestmeta.HeaderRPC:
		return false
	case requestmeta.HeaderIdempotencyKey, "Js-Callbacks", "Js-Service-Chain",
		"Accept", "Accept-Encoding", "Accept-Language", "Cache-Control", "Connection", "Content-Length", "Date", "Expect",
		"Keep-Alive", "Origin", "Postman-Token", "Pragma", "Priority", "Referer", "Te", "Transfer-Encoding", "User-Agent",
		"Baggage", "B3", "Cdn-Loop", "Forwarded", "Via", "True-Client-Ip", "X-Real-Ip", "X-Original-Forwarded-For",
		"X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Port", "X-Forwarded-Proto", "X-Forwarded-Scheme", "X-Forwarded-Server",
		"X-Request-Start", "X-Amz-Cf-Id", "X-Azure-Ref", "Cf-Connecting-Ip", "Cf-Ipcountry", "Cf-Ray", "Cf-Visitor":
		return true
	}
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	contains := func(part string) bool { return strings.Contains(name, part) }
	return requestmeta.IsReservedHeader(name) ||
		slices.ContainsFunc([]string{"Sec-Ch-", "Sec-Fetch-", "X-B3-", "X-Datadog-", "X-Envoy-"}, hasPrefix) ||
		slices.ContainsFunc([]string{"Trace", "Request-Id", "Correlation-Id"}, contains)
}
