package auth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

func fileService(tb testing.TB, keys ...jwk) *Service {
	tb.Helper()
	return startService(tb, Config{JWT: &JWTConfig{Issuer: issuer, Audience: audience, JWKS: writeFile(tb, jwks(keys...))}}, Options{})
}

func checkOutcomes(t *testing.T, s *Service, tokens map[string][2]string) {
	t.Helper()
	for name, test := range tokens {
		for range 2 { // the second attempt may hit the cache
			if got := outcome(s, anyObject, bearer(test[0])); got != test[1] {
				t.Errorf("%s: outcome %q, want %q", name, got, test[1])
			}
		}
	}
}

func TestTokenClaimsAreChecked(t *testing.T) {
	in := func(d time.Duration) int64 { return time.Now().Add(d).Unix() }
	with := func(name string, value any) string { return edToken(t, "k", jwt.MapClaims{name: value}) }
	checkOutcomes(t, fileService(t, edJWK("k")), map[string][2]string{
		"valid":                 {edToken(t, "k", nil), "alice"},
		"among other audiences": {with("aud", []string{"mail", audience}), "alice"},
		"no iat":                {with("iat", nil), "alice"},
		"wrong issuer":          {with("iss", issuer+"/"), "token_invalid"},
		"no issuer":             {with("iss", nil), "token_invalid"},
		"wrong audience":        {with("aud", "mail"), "token_invalid"},
		"no audience":           {with("aud", nil), "token_invalid"},
		"long expired":          {with("exp", in(-time.Hour)), "token_expired"},
		"just expired":          {with("exp", in(-time.Second)), "token_expired"},
		"no expiry":             {with("exp", nil), "token_invalid"},
		"lifetime too long":     {with("exp", in(25*time.Hour)), "token_invalid"},
		"too long without iat":  {edToken(t, "k", jwt.MapClaims{"iat": nil, "exp": in(25 * time.Hour)}), "token_invalid"},
		"not valid yet":         {with("nbf", in(50*time.Minute)), "token_invalid"},
		"issued in the future":  {with("iat", in(50*time.Minute)), "token_invalid"},
		"no subject":            {with("sub", nil), "token_invalid"},
		"long subject":          {with("sub", strings.Repeat("a", 256)), "token_invalid"},
		"subject of an API key": {with("sub", "key:billing"), "token_invalid"},
		"too long":              {with("padding", strings.Repeat("a", MaxTokenBytes)), "token_invalid"},
	})
}

func TestAlgorithmNoneIsRejected(t *testing.T) {
	unsigned := sign(t, jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, "k", nil)
	valid := edToken(t, "k", nil)
	shared := startService(t, Config{JWT: &JWTConfig{Issuer: issuer, Audience: audience, SecretFile: writeFile(t, secret)}}, Options{})
	for _, s := range []*Service{fileService(t, edJWK("k")), shared} {
		checkOutcomes(t, s, map[string][2]string{
			"alg none":          {unsigned, "token_invalid"},
			"signature removed": {valid[:strings.LastIndex(valid, ".")+1], "token_invalid"},
		})
	}
}

func TestKeyConfusionIsRejected(t *testing.T) {
	rsaKey, _ := rsa.GenerateKey(rand.Reader, 2048)
	weakKey, _ := rsa.GenerateKey(rand.Reader, 1024)
	ecKey, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	point, _ := ecKey.PublicKey.Bytes()
	der, _ := x509.MarshalPKIXPublicKey(&rsaKey.PublicKey)
	rsaJWK := func(id, use string, key *rsa.PrivateKey) jwk {
		return jwk{ID: id, Type: "RSA", Use: use, Algorithm: "RS256", N: encode(key.N.Bytes()), E: "AQAB"}
	}
	s := fileService(t, rsaJWK("rsa", "sig", rsaKey), rsaJWK("enc", "enc", rsaKey), rsaJWK("weak", "", weakKey), edJWK("ed"),
		jwk{ID: "ec", Type: "EC", Curve: "P-256", X: encode(point[1:33]), Y: encode(point[33:])})
	hmac := func(key []byte, id string) string { return sign(t, jwt.SigningMethodHS256, key, id, nil) }
	checkOutcomes(t, s, map[string][2]string{
		"RS256":                       {sign(t, jwt.SigningMethodRS256, rsaKey, "rsa", nil), "alice"},
		"ES256":                       {sign(t, jwt.SigningMethodES256, ecKey, "ec", nil), "alice"},
		"HMAC with the PEM key":       {hmac(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), "rsa"), "token_invalid"},
		"HMAC with the DER key":       {hmac(der, "rsa"), "token_invalid"},
		"HMAC with the Ed25519 key":   {hmac(edKey("ed")[32:], "ed"), "token_invalid"},
		"HMAC with no key":            {hmac([]byte{}, "ed"), "token_invalid"},
		"not the key's algorithm":     {sign(t, jwt.SigningMethodPS256, rsaKey, "rsa", nil), "token_invalid"},
		"encryption key":              {sign(t, jwt.SigningMethodRS256, rsaKey, "enc", nil), "token_invalid"},
		"weak key":                    {sign(t, jwt.SigningMethodRS256, weakKey, "weak", nil), "token_invalid"},
		"another key under a good ID": {sign(t, jwt.SigningMethodEdDSA, edKey("mallory"), "ed", nil), "token_invalid"},
		"no ID among several keys":    {sign(t, jwt.SigningMethodEdDSA, edKey("ed"), "", nil), "token_invalid"},
	})
	if set, err := parseJWKS(`{"keys": [{"kty": "oct", "kid": "k", "alg": "HS256", "k": "` + encode([]byte(secret)) + `"}]}`); err != nil ||
		set.find("k", "HS256") != nil {
		t.Error("a symmetric key in a JWKS was accepted")
	}
	shared := startService(t, Config{JWT: &JWTConfig{Issuer: issuer, Audience: audience, SecretFile: writeFile(t, secret+"\n")}}, Options{})
	checkOutcomes(t, shared, map[string][2]string{
		"HS256":        {hmac([]byte(secret), ""), "alice"},
		"HS512":        {sign(t, jwt.SigningMethodHS512, []byte(secret), "", nil), "token_invalid"},
		"wrong secret": {hmac([]byte(secret+"x"), ""), "token_invalid"},
	})
}

func TestCachedTokenExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, token := fileService(t, edJWK("k")), edToken(t, "k", jwt.MapClaims{"exp": time.Now().Add(time.Minute).Unix()})
		time.Sleep(time.Minute - time.Millisecond)
		checkOutcomes(t, s, map[string][2]string{"before exp": {token, "alice"}})
		time.Sleep(time.Millisecond)
		checkOutcomes(t, s, map[string][2]string{"at exp": {token, "token_expired"}})
	})
}

func TestIdentityHasOnlySelectedClaims(t *testing.T) {
	s := startService(t, Config{JWT: &JWTConfig{SecretFile: writeFile(t, secret), Claims: []string{"name", "id", "missing"}}}, Options{})
	token, err := SignToken(secret, TokenRequest{
		Issuer: DefaultIssuer, Audience: DefaultIssuer, Subject: "alice", Lifetime: time.Hour,
		Claims: map[string]any{"name": "Alice", "id": int64(1<<62 + 1), "email": "alice@example.com"},
	})
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequest("GET", "/", nil)
	r.Header.Set("Authorization", "bearer "+token)
	grant, err := s.Authorize(r, anyObject, trusted)
	if want := `{"id":4611686018427387905,"name":"Alice"}`; err != nil || string(grant.Identity().Claims) != want {
		t.Errorf("Authorize() = %+v, %v; want the claims %s", grant, err, want)
	}
}

const keysURL = issuer + "/keys"

func remoteService(t *testing.T, p *provider, url string) *Service {
	t.Helper()
	return startService(t, Config{JWT: &JWTConfig{Issuer: issuer, Audience: audience, JWKS: url}}, Options{Transport: p})
}

func TestUnknownKeyIDFloodIsNotAmplified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &provider{}
		p.set(keysURL, jwks(edJWK("k")))
		s, good, began := remoteService(t, p, keysURL), edToken(t, "k", nil), time.Now()
		const steps, pause = 590, 100 * time.Millisecond
		for i := range steps {
			checkOutcomes(t, s, map[string][2]string{"flood": {edToken(t, fmt.Sprint(i), nil), "token_invalid"}, "good": {good, "alice"}})
			time.Sleep(pause)
		}
		if fetches := p.count() - 1; fetches != 2 {
			t.Errorf("%d fetches in a minute, want 2", fetches)
		}
		if waited := time.Since(began) - steps*pause; waited != 0 {
			t.Errorf("requests waited for %v, want 0", waited)
		}
	})
}

func TestSigningKeysRotate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &provider{}
		p.set(keysURL, jwks(edJWK("old")))
		s, before, after := remoteService(t, p, keysURL), edToken(t, "old", nil), edToken(t, "new", nil)
		p.set(keysURL, jwks(edJWK("old"), edJWK("new")))
		outcome(s, anyObject, bearer(after)) // asks for a fetch
		synctest.Wait()
		checkOutcomes(t, s, map[string][2]string{"old key": {before, "alice"}, "added key": {after, "alice"}})
		p.set(keysURL, jwks(edJWK("new")))
		time.Sleep(refreshInterval + time.Second)
		checkOutcomes(t, s, map[string][2]string{"removed key": {before, "token_invalid"}, "kept key": {after, "alice"}})
	})
}

func TestUnreachableJWKSNeverFailsOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &provider{}
		s := remoteService(t, p, keysURL)
		expect := func(when, genuine, forged string) {
			t.Helper()
			checkOutcomes(t, s, map[string][2]string{
				when + ", genuine": {edToken(t, "k", nil), genuine},
				when + ", forged":  {sign(t, jwt.SigningMethodEdDSA, edKey("mallory"), "k", nil), forged},
			})
		}
		expect("never fetched", "auth_unavailable", "auth_unavailable")
		p.set(keysURL, jwks(edJWK("k")))
		time.Sleep(retryInterval + time.Second)
		expect("fetched", "alice", "token_invalid")
		p.set(keysURL, "<html>Bad gateway</html>")
		time.Sleep(time.Hour)
		expect("garbled", "alice", "token_invalid")
		p.set(keysURL, "")
		time.Sleep(maxKeyAge - time.Hour - time.Minute)
		expect("down for hours", "alice", "token_invalid")
		cached := edToken(t, "k", nil)
		time.Sleep(2 * time.Minute)
		expect("down for a day", "auth_unavailable", "auth_unavailable")
		checkOutcomes(t, s, map[string][2]string{"cached": {cached, "auth_unavailable"}})
		if age := s.KeysAge(); age < maxKeyAge {
			t.Errorf("KeysAge() = %v, want at least %v", age, maxKeyAge)
		}
	})
}

func TestDiscovery(t *testing.T) {
	const plain = "http://login.example/keys"
	for document, want := range map[string]string{
		`{"issuer": "` + issuer + `", "jwks_uri": "` + keysURL + `"}`:       "alice",
		`{"issuer": "https://evil.example", "jwks_uri": "` + keysURL + `"}`: "auth_unavailable",
		`{"issuer": "` + issuer + `", "jwks_uri": "` + plain + `"}`:         "auth_unavailable",
	} {
		p := &provider{}
		p.set(issuer+"/.well-known/openid-configuration", document)
		p.set(keysURL, jwks(edJWK("k")))
		p.set(plain, jwks(edJWK("k")))
		checkOutcomes(t, remoteService(t, p, ""), map[string][2]string{document: {edToken(t, "k", nil), want}})
	}
}

func TestTokenCacheIsBounded(t *testing.T) {
	var c tokenCache
	const perGeneration = generationBytes/(entryBytes+entryFactor*MaxTokenBytes) + 1
	for i := range 5 * perGeneration {
		c.put(hashToken(fmt.Sprint(i)), &principal{}, MaxTokenBytes)
	}
	if n := len(c.current) + len(c.previous); n > 2*perGeneration || c.get(hashToken(fmt.Sprint(4*perGeneration-1))) == nil {
		t.Errorf("the cache has %d entries, want at most %d, including the recent ones", n, 2*perGeneration)
	}
}

// FuzzToken checks that only tokens with a genuine signature are accepted, and that no error quotes
// its token.
func FuzzToken(f *testing.F) {
	s := fileService(f, edJWK("k"))
	f.Add(edToken(f, "k", nil))
	f.Add(edToken(f, "k", jwt.MapClaims{"exp": 1e300, "iat": "now", "realm": map[string]any{"roles": []any{1, true}}}))
	f.Add(sign(f, jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, "k", nil))
	f.Add("hf_" + secret)
	f.Fuzz(func(t *testing.T, token string) {
		p, err := s.verify(nil, token, hashToken(token))
		if err != nil && len(token) > 80 && strings.Contains(err.Error(), token[len(token)-40:]) {
			t.Errorf("the error %q quotes the token", err)
		}
		if p == nil {
			return
		}
		dot := strings.LastIndexByte(token, '.')
		signature, _ := jwt.SigningMethodEdDSA.Sign(token[:dot], edKey("k"))
		if err != nil || strings.NewReplacer("\r", "", "\n", "").Replace(token[dot+1:]) != encode(signature) {
			t.Errorf("verify(%q) = %+v, %v", token, p, err)
		}
	})
}

func FuzzJWKS(f *testing.F) {
	f.Add(jwks(edJWK("k"), jwk{Type: "RSA", N: strings.Repeat("_", 344), E: "AQAB"}, jwk{Type: "EC", Curve: "P-256", X: "AA", Y: "AA"}))
	f.Fuzz(func(t *testing.T, text string) {
		set, err := parseJWKS(text)
		if err != nil {
			return
		}
		for _, k := range set.public {
			if jwt.GetSigningMethod(k.algorithms[0]).Verify("text", make([]byte, 3), k.key) == nil || set.find(k.id, "HS256") != nil {
				t.Errorf("key %q accepts a forged signature", k.id)
			}
		}
	})
}

func TestJWKSIgnoresCertificates(t *testing.T) {
	const key = `"kty":"OKP","crv":"Ed25519","x":"AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE"`
	set, err := parseJWKS(`{"keys":[{` + key + `,"x5t":"a=","x5c":["-----BEGIN"]},{"kty":"RSA","kid":"bad"}]}`)
	if err != nil || len(set.public) != 1 || len(set.invalid) != 1 {
		t.Errorf("parseJWKS = %+v, %v, want one usable key and one invalid", set, err)
	}
}
