package auth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/transport/problem"
	"github.com/holdfast-dev/holdfast/transport/reload"
)

// Service authenticates and authorizes requests. It is safe for concurrent use.
type Service struct {
	// Immutable.
	cfg      Config
	log      *slog.Logger
	throttle Throttle // may be nil
	issued   func(reason string)
	rules    func() *Rules
	issuer   *tokenIssuer           // nil unless the cluster issues tokens
	apiKeys  *reload.Files[apiKeys] // nil unless API keys are accepted
	jwt      *jwtVerifier           // nil unless JWTs are accepted
	remote   *remoteKeys            // nil unless the signing keys have a URL
	files    []reload.Source

	revocations atomic.Pointer[Revocations] // nil while the list is unknown

	stop    context.CancelFunc
	running sync.WaitGroup
}

// Options connects a Service to its node.
type Options struct {
	Log *slog.Logger
	// Throttle, if set, limits failed authentications.
	Throttle Throttle
	// Transport, if set, fetches the signing keys.
	Transport http.RoundTripper
	// Secrets is required if the cluster issues tokens.
	Secrets SecretSource
	// Issued, if set, is called for each token that the node issues, with one of IssueReasons.
	Issued func(reason string)
}

// principal is an authenticated client. It is immutable.
type principal struct {
	Credential

	claims   claimValues
	signedBy *keySet    // the keys that verified the JWT, or nil
	apiKey   *tokenHash // nil unless the credential is an API key
}

// New reads the files of cfg, which must be enabled and pass Check. Its errors have type *FieldError.
// The service rejects all credentials until it is started.
func New(cfg Config, opt Options) (*Service, error) {
	s := &Service{cfg: cfg, log: opt.Log, throttle: opt.Throttle, issued: opt.Issued, stop: func() {}}
	if s.issued == nil {
		s.issued = func(string) {}
	}
	err := s.openRules()
	if err != nil {
		return nil, err
	}
	if cfg.issuesTokens() {
		s.issuer = newTokenIssuer(cfg.TokenLifetime, opt.Secrets)
	}
	if cfg.KeysFile != "" {
		if s.apiKeys, err = loadFile(s, "KeysFile", "API keys", cfg.KeysFile, parseAPIKeys); err != nil {
			return nil, err
		}
	}
	if cfg.JWT != nil {
		if err := s.openJWT(cfg.JWT.withDefaults(), opt); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *Service) openRules() error {
	if s.cfg.RulesFile != "" {
		file, err := loadFile(s, "RulesFile", "authorization rules", s.cfg.RulesFile, parseRules)
		s.rules = file.Get
		return err
	}
	rules, err := parseRules(s.cfg.Rules)
	if err != nil {
		return fieldError("Rules", "cannot be used: %w", err)
	}
	s.rules = func() *Rules { return rules }
	return nil
}

func (s *Service) openJWT(cfg JWTConfig, opt Options) (err error) {
	var file *reload.Files[keySet]
	switch {
	case cfg.SecretFile != "":
		file, err = loadFile(s, "JWT.SecretFile", "JWT secret", cfg.SecretFile, parseSecret)
	case cfg.JWKS != "" && !isURL(cfg.JWKS):
		file, err = loadFile(s, "JWT.JWKS", "JWKS", cfg.JWKS, jwksParser(opt.Log))
	default:
		s.remote = newRemoteKeys(cfg, opt.Transport, opt.Log)
		s.jwt = newJWTVerifier(cfg, cfg.algorithms(), s.remote.current, s.remote.requestRefresh)
		return nil
	}
	s.jwt = newJWTVerifier(cfg, cfg.algorithms(), file.Get, func() {})
	return err
}

func loadFile[T any](s *Service, field, name, path string, parse func(string) (*T, error)) (*reload.Files[T], error) {
	file, err := reload.LoadGrants(name, parse, path)
	if err != nil {
		return nil, fieldError(field, "cannot be used: %w", err)
	}
	s.files = append(s.files, file)
	return file, nil
}

// Files returns the files that the service reloads.
func (s *Service) Files() []reload.Source { return s.files }

// RevocationSource returns the stored revocation list and a channel that is closed when the list may
// have changed.
type RevocationSource func() (stored []byte, changed <-chan struct{})

// Start loads the revocation list and makes a first attempt to fetch the signing keys, which ctx can
// abort. It then keeps both current until Close. It calls changed whenever grants may have become invalid.
func (s *Service) Start(ctx context.Context, source RevocationSource, changed func()) {
	if s.remote != nil {
		s.remote.refresh(ctx)
	}
	ctx, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	if s.remote != nil {
		s.running.Go(func() { s.remote.run(ctx) })
	}
	for _, file := range s.files {
		s.running.Go(func() { file.Watch(ctx.Done(), s.log) })
	}
	w := &policyWatcher{service: s, source: source}
	w.update()
	s.running.Go(func() { w.run(ctx, changed) })
}

// Close stops the work that Start began.
func (s *Service) Close() {
	s.stop()
	s.running.Wait()
}

// KeysAge returns the time since the signing keys were fetched, or since New if they never were. It
// returns 0 if s is nil or the keys have no URL.
func (s *Service) KeysAge() time.Duration {
	if s == nil || s.remote == nil {
		return 0
	}
	return time.Since(s.remote.fetched.Load().at)
}

// Authorize authenticates r and checks that its client may access res. The token's cookie counts
// only if trustedOrigin is set, because browsers also attach cookies to requests that other
// sites make.
//
// If the rules deny the access, Authorize returns the error together with a Grant that names the
// client, so that the caller can count the request against that client's limits.
//
// Authorize removes from r the credentials that its handler must not see. A class sees none, so that it
// can neither log nor store them. A Worker sees the Authorization header, and the token's cookie if that
// has identified the client.
func (s *Service) Authorize(r *http.Request, res Resource, trustedOrigin bool) (*Grant, error) {
	g := &Grant{service: s, resource: res, client: requestmeta.ClientIP(r.Context())}
	p, cookie, err := s.identify(r, g, trustedOrigin)
	if err == nil && p != nil {
		err = s.checkValid(p)
	}
	if err != nil {
		return nil, err
	}
	g.principal.Store(p)
	if err := s.checkRules(p, &g.resource); err != nil {
		return g, err
	}
	if res.Method == MethodWebSocket && s.cfg.Authenticator != nil && p != nil {
		g.handshake = r.Clone(context.Background())
	}
	if res.Worker == "" {
		delete(r.Header, "Authorization")
	}
	if res.Worker == "" || p == nil {
		cookie = ""
	}
	if s.cfg.Cookie != "" {
		replaceCookie(r.Header, s.cfg.Cookie, cookie)
	}
	return g, nil
}

// identify returns the client of r, or nil for an anonymous one. cookie is the client's token if it is
// taken from the cookie.
func (s *Service) identify(r *http.Request, g *Grant, trustedOrigin bool) (p *principal, cookie string, err error) {
	if id := actor.IdentityOf(r.Context()); !id.Anonymous() { // set by the program's middleware
		p, err = customPrincipal(Credential{Identity: id})
		return p, "", err
	}
	token, err := bearerToken(r.Header)
	if err != nil {
		return nil, "", err
	}
	ambient := token == "" // the browser, and not the page, may have attached the credential
	if ambient && !trustedOrigin {
		return nil, "", nil
	}
	if ambient && s.cfg.Cookie != "" {
		if cookie, err = cookieToken(r, s.cfg.Cookie); err != nil {
			return nil, "", err
		}
		token = cookie
	}
	// A public Worker may have tokens of its own, and a stale cookie must not block a public page.
	optional := (ambient || g.resource.Worker != "") && s.rules().allow(nil, &g.resource)
	p, err = s.authenticate(r, token, g.client, optional)
	if !optional {
		return p, cookie, err
	}
	if err == nil && p != nil {
		err = s.checkValid(p)
	}
	if _, bad := errors.AsType[*problem.InvalidTokenError](err); bad || errors.Is(err, problem.ErrAuthFailures) || err != nil && ambient {
		return nil, "", nil
	}
	return p, cookie, err
}

// authenticate verifies a credential. It returns nil if there is none. If the credential is optional,
// a token for another service does not count as a failure. r may be nil if there is no Authenticator.
func (s *Service) authenticate(r *http.Request, token string, client netip.Addr, optional bool) (*principal, error) {
	if token == "" && s.cfg.Authenticator == nil {
		return nil, nil //nolint:nilnil // anonymous
	}
	// Checking these tokens is cheap and guessing them is hopeless. Without the throttle, one client cannot
	// lock out the guests that share its address.
	if s.issuer.recognizes(token) {
		return s.issuer.verify(token)
	}
	hash := hashToken(token)
	if p := s.known(token, hash); p != nil {
		return p, nil
	}
	if s.throttle != nil {
		if err := s.throttle.Allow(client); err != nil {
			return nil, err
		}
	}
	p, err := s.verify(r, token, hash)
	if bad, ok := errors.AsType[*problem.InvalidTokenError](err); ok && s.throttle != nil && (!optional || !bad.Foreign) {
		s.throttle.Failed(client)
	}
	return p, err
}

// known returns the owner of an API key or of a cached JWT, or nil.
func (s *Service) known(token string, hash tokenHash) *principal {
	if s.apiKeys != nil && len(token) >= minKeyBytes {
		if p := s.apiKeys.Get().byHash[hash]; p != nil {
			return p
		}
	}
	if s.jwt != nil {
		return s.jwt.cached(hash)
	}
	return nil
}

func (s *Service) verify(r *http.Request, token string, hash tokenHash) (p *principal, err error) {
	switch {
	case token == "":
	case len(token) > MaxTokenBytes:
		return nil, foreign("it is too long")
	case s.jwt == nil || strings.HasPrefix(token, keyPrefix):
		err = foreign("it is not a known key")
	default:
		if p, err = s.jwt.verify(token, hash); err == nil {
			return p, nil
		}
	}
	if s.cfg.Authenticator == nil {
		return nil, err
	}
	credential, rejection := s.cfg.Authenticator(r, token)
	switch {
	case errors.Is(rejection, problem.ErrAuthUnavailable):
		return nil, problem.ErrAuthUnavailable
	case rejection != nil:
		return nil, invalid("the authenticator has rejected it")
	case credential.Identity.Anonymous():
		return nil, err
	}
	return customPrincipal(credential)
}

// customPrincipal converts a credential that the embedding program vouches for.
func customPrincipal(c Credential) (*principal, error) {
	if err := checkIdentity(c.Identity); err != nil {
		return nil, err
	}
	var claims map[string]any
	decoder := json.NewDecoder(strings.NewReader(string(c.Identity.Claims)))
	decoder.UseNumber()
	_ = decoder.Decode(&claims) // fails only if there are no claims
	p := &principal{Credential: c, claims: flattenClaims(claims)}
	p.claims["sub"] = []string{c.Identity.Subject}
	return p, nil
}

// checkIdentity validates an identity that is neither that of an API key nor issued by the cluster.
func checkIdentity(id actor.Identity) error {
	switch {
	case strings.HasPrefix(id.Subject, keySubjectPrefix):
		return invalid("subjects that start with key: are reserved for API keys")
	case isGuest(id.Subject + ":"): // the rule "{sub}:*" would give the subject "guest" the objects of all guests
		return invalid("the subject guest and those that start with guest: are reserved for guests")
	case id.Validate() != nil:
		return invalid(fmt.Sprintf("its subject exceeds %d bytes, or its claims exceed %d", actor.MaxSubjectBytes, actor.MaxClaimsBytes))
	}
	return nil
}

// permit checks everything that can change after a credential has been verified. p is nil for an
// anonymous client.
func (s *Service) permit(p *principal, res *Resource) error {
	if p != nil {
		if err := s.checkValid(p); err != nil {
			return err
		}
	}
	return s.checkRules(p, res)
}

func (s *Service) checkRules(p *principal, res *Resource) error {
	switch {
	case s.rules().allow(p, res):
		return nil
	case p == nil:
		return problem.ErrUnauthenticated
	}
	return actor.ErrForbidden
}

func (s *Service) checkValid(p *principal) error {
	switch revocations := s.revocations.Load(); {
	case revocations == nil:
		return problem.ErrAuthUnavailable
	case revocations.covers(&p.Credential), p.apiKey != nil && s.apiKeys.Get().byHash[*p.apiKey] == nil:
		return problem.ErrTokenRevoked
	case !p.Expires.IsZero() && !time.Now().Before(p.Expires):
		return problem.ErrTokenExpired
	}
	return nil
}
