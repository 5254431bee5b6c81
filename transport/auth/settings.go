package auth

import "slices"

// SharedSettings returns what decides whether a node accepts a credential, apart from the content of
// files, by the name of its flag. c must be enabled.
func (c *Config) SharedSettings() map[string]any {
	modes := [...]bool{c.Guests, c.issuesTokens(), c.JWT != nil, c.KeysFile != "", c.Authenticator != nil}
	settings := map[string]any{"auth": modes, "auth-cookie": c.Cookie}
	if c.JWT == nil {
		return settings
	}
	jwt := c.JWT.withDefaults()
	settings["auth-issuer"], settings["auth-audience"], settings["auth-max-token-lifetime"] = jwt.Issuer, jwt.Audience, jwt.MaxLifetime
	settings["auth-claims"], settings["auth-secret-file"] = slices.Sorted(slices.Values(jwt.Claims)), jwt.SecretFile != ""
	if settings["auth-jwks"] = jwt.JWKS != ""; isURL(jwt.JWKS) { // the path of a file may differ
		settings["auth-jwks"] = jwt.JWKS
	}
	return settings
}
