package cmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/transport/auth"
)

// authFlags holds the flags of client authentication.
type authFlags struct {
	modes, defaults []string
	config          holdfast.AuthConfig // without JWT; its Rules and Authenticator are those of the Program
	jwt             holdfast.JWTConfig
}

func newAuthFlags(p Program) authFlags {
	modes := strings.FieldsFunc(p.Auth, func(r rune) bool { return r == ',' || r == ' ' })
	if p.Authenticator != nil && !slices.Contains(modes, "custom") {
		modes = append(modes, "custom")
	}
	return authFlags{defaults: modes, config: holdfast.AuthConfig{Rules: p.Rules, Authenticator: p.Authenticator}}
}

const authModes = "none, or a list of guests, issued, jwt, keys and custom"

func (f *authFlags) add(flags *pflag.FlagSet) {
	flags.StringSliceVar(&f.modes, "auth", f.defaults,
		"how clients are authenticated: "+authModes+"; "+
			"required unless --http is a loopback address without --public-host and --trusted-proxies")
	flags.StringVar(&f.config.RulesFile, "auth-rules", "",
		"JSON file of rules that allow access to objects, in place of the program's own; reloaded on change")
	flags.DurationVar(&f.config.TokenLifetime, "auth-token-lifetime", 0,
		"lifetime of the tokens that the nodes issue with --auth guests or issued (default 15m)")
	flags.StringVar(&f.jwt.Issuer, "auth-issuer", "",
		"iss claim of accepted tokens; without --auth-jwks and --auth-secret-file, also the URL for OpenID Connect discovery")
	flags.StringVar(&f.jwt.Audience, "auth-audience", "", "aud claim of accepted tokens")
	flags.StringVar(&f.jwt.JWKS, "auth-jwks", "", "URL or file of the issuer's public keys (JSON Web Key Set)")
	flags.StringVar(&f.jwt.SecretFile, "auth-secret-file", "",
		"file containing the shared secret (at least 32 bytes) of HS256 tokens; issuer and audience then default to holdfast")
	flags.StringSliceVar(&f.jwt.Claims, "auth-claims", nil, "claims of a token that handlers see in its identity, such as name,roles")
	flags.DurationVar(&f.jwt.MaxLifetime, "auth-max-token-lifetime", auth.DefaultMaxLifetime, "longest accepted lifetime of a token")
	flags.StringVar(&f.config.KeysFile, "auth-keys-file", "", "file of hashed API keys, written by the api-key command; reloaded on change")
	flags.StringVar(&f.config.Cookie, "auth-cookie", "", "name of a cookie that holds the token of requests without a bearer token")
}

// authChoices follows the flag name in the error for a missing --auth.
const authChoices = `is required, because other machines can reach the node through %s. Choose one:
  --auth guests --auth-rules FILE                                       anyone can sign in, and gets a stable identity
  --auth jwt --auth-issuer URL --auth-audience NAME --auth-rules FILE   tokens of an OpenID Connect provider
  --auth jwt --auth-secret-file FILE --auth-rules FILE                  tokens that your backend signs
  --auth keys --auth-keys-file FILE --auth-rules FILE                   API keys for backends
  --auth none                                                           everyone who reaches the port may call every object;
                                                                        for a trusted network, or if a proxy or Worker authenticates
The environment variable is HOLDFAST_AUTH. See docs/guides/authentication.md`

// explainMissingAuth replaces the message about Config.Auth with one that shows the flags.
func explainMissingAuth(err error, exposure string) error {
	if missing := command.FindFieldError(err, "Auth"); missing != nil {
		missing.Err = fmt.Errorf(authChoices, exposure)
	}
	return err
}

// nodeConfig returns nil if --auth is not set. A flag that the chosen modes would ignore is an error,
// because the operator evidently expects it to protect the node.
func (f *authFlags) nodeConfig() (*holdfast.AuthConfig, error) {
	modes, config := f.modes, f.config
	if len(modes) == 0 {
		modes = f.defaults
	}
	has := func(mode string) bool { return slices.Contains(modes, mode) }
	var errs []error
	check := func(invalid bool, message string) {
		if invalid {
			errs = append(errs, errors.New(message))
		}
	}
	for _, mode := range modes {
		known := slices.Contains([]string{"none", "guests", "issued", "jwt", "keys", "custom"}, mode)
		check(!known, fmt.Sprintf("--auth has %q: want %s", mode, authModes))
	}
	enabled, jwt := len(modes) > 0 && !has("none"), f.jwt
	check(has("none") && len(modes) > 1, "--auth none cannot be combined with other modes")
	check(has("custom") && config.Authenticator == nil, "--auth custom requires a program that sets cmd.Program.Authenticator")
	check(!has("custom") && config.Authenticator != nil, "--auth must include custom, because this program has its own authenticator")
	check(!has("jwt") && (jwt.Issuer+jwt.Audience+jwt.JWKS+jwt.SecretFile != "" || len(jwt.Claims) > 0),
		"--auth-issuer, --auth-audience, --auth-jwks, --auth-secret-file and --auth-claims require --auth jwt")
	check(has("keys") != (config.KeysFile != ""), "--auth keys and --auth-keys-file must be set together")
	check(!enabled && config.RulesFile+config.Cookie != "", "--auth-rules and --auth-cookie require --auth with a mode other than none")
	config.Guests, config.IssuedTokens = has("guests"), has("issued")
	check(!config.Guests && !config.IssuedTokens && config.TokenLifetime != 0, "--auth-token-lifetime requires --auth guests or issued")
	check(len(modes) == 0 && config.Rules != "", "--auth is required, because this program has rules: set it, or cmd.Program.Auth")
	check(has("jwt") && jwt.MaxLifetime == 0, "--auth-max-token-lifetime is 0: omit the flag to use the default")
	switch {
	case len(errs) > 0 || has("none"):
		return &holdfast.AuthConfig{Disabled: true}, errors.Join(errs...)
	case !enabled:
		return nil, nil //nolint:nilnil // the node's default applies
	case has("jwt"):
		config.JWT = &jwt
	}
	return &config, nil
}
