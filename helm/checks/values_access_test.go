package checks

import (
	"strings"
	"testing"
)

const (
	open     = "auth: {disabled: true}\n"
	someHash = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	someRule = `rules: [{class: Counter, name: "{sub}"}]`
	volumes  = statefulSet + "spec template spec volumes "
)

// accessCases cover authentication, admin tokens and TLS. Most are alone, because the chaos Job
// cannot be combined with them.
func accessCases() []valuesCase {
	return []valuesCase{
		{
			name: "no authentication by default",
			want: []string{node + "env HOLDFAST_AUTH value = none", node + "env HOLDFAST_AUDIT_LOG value = '-'"},
			none: []string{
				"ConfigMap/holdfast-access", volumes + "access", node + "env HOLDFAST_AUTH_RULES", node + "env HOLDFAST_AUTH_ISSUER",
				node + "env HOLDFAST_HTTP_CERT", node + "env HOLDFAST_ADMIN_CA", node + "env HOLDFAST_MAX_REQUEST_RATE",
			},
			alone: true,
		},
		{
			name: "OpenID Connect, API keys and limits",
			values: `
auth:
  jwt: {issuer: "https://id.example.com", audience: chat, claims: [name, roles], maxTokenLifetime: 1h}
  apiKeys: [{name: billing, sha256: ` + someHash + `}]
  cookie: session
  ` + someRule + `
adminTokens: [{name: alice, roles: [operate, data], sha256: ` + someHash + `}]
config: {maxObjectBytes: 1073741824, maxRequestRate: 50, maxSockets: 4, maxMessageRate: -1, maxAuthFailureRate: 2,
  maxAnonymousRequestRate: 5, maxAnonymousSockets: 6, maxAnonymousMessageRate: 7}
networkPolicy: {admin: [{podSelector: {}}]}`,
			want: []string{
				node + "env HOLDFAST_AUTH value = jwt,keys",
				node + "env HOLDFAST_AUTH_ISSUER value = https://id.example.com",
				node + "env HOLDFAST_AUTH_AUDIENCE value = chat",
				node + "env HOLDFAST_AUTH_CLAIMS value = name,roles",
				node + "env HOLDFAST_AUTH_MAX_TOKEN_LIFETIME value = 1h",
				node + "env HOLDFAST_AUTH_COOKIE value = session",
				node + "env HOLDFAST_AUTH_RULES value = /etc/holdfast/access/rules.json",
				node + "env HOLDFAST_AUTH_KEYS_FILE value = /etc/holdfast/access/api-keys",
				node + "env HOLDFAST_ADMIN_TOKENS_FILE value = /etc/holdfast/access/admin-tokens",
				node + "env HOLDFAST_MAX_OBJECT_BYTES value = '1073741824'",
				node + "env HOLDFAST_MAX_MESSAGE_RATE value = '-1'",
				node + "env HOLDFAST_MAX_ANONYMOUS_SOCKETS value = '6'",
				node + "volumeMounts access = {name: access, mountPath: /etc/holdfast/access, readOnly: true}",
				volumes + "access configMap = {name: holdfast-access, defaultMode: 288}",
				`ConfigMap/holdfast-access data rules.json = '{"rules":[{"class":"Counter","name":"{sub}"}]}'`,
				`ConfigMap/holdfast-access data api-keys = "billing ` + someHash + `\n"`,
				`ConfigMap/holdfast-access data admin-tokens = "alice operate,data ` + someHash + `"`,
				"Pod/holdfast-check spec containers holdfast args = [status]",
				"NetworkPolicy/holdfast spec ingress 2 from 2 podSelector matchLabels app.kubernetes.io/component = check",
			},
			none:  []string{node + "env HOLDFAST_AUTH_JWKS", node + "env HOLDFAST_AUTH_SECRET_FILE"},
			alone: true,
		},
		{
			name:   "no built-in classes",
			values: `config: {builtinClasses: [none]}`,
			want:   []string{node + "env HOLDFAST_BUILTIN_CLASSES value = none", "Pod/holdfast-check spec containers holdfast args = [status]"},
			alone:  true,
		},
		{
			name:   "an exposed cluster with authentication",
			values: `{service: {type: LoadBalancer}, auth: {jwt: {existingSecret: my-jwt}, rules: [{worker: shop, methods: [GET, WEBSOCKET /]}]}}`,
			want:   []string{node + "env HOLDFAST_AUTH value = jwt"},
			alone:  true,
		},
		{
			name:   "guests with the rules of the program",
			values: `{service: {type: LoadBalancer}, auth: {guests: true}, config: {maxSignInRate: 7}}`,
			want: []string{
				node + "env HOLDFAST_AUTH value = guests", node + `env HOLDFAST_MAX_SIGN_IN_RATE value = "7"`,
				"Pod/holdfast-check spec containers holdfast args = [status]",
			},
			alone: true,
		},
		{
			name:   "issued tokens with rules for routes",
			values: `auth: {issued: true, tokenLifetime: 5m, rules: [{who: anyone, routes: [POST /login]}]}`,
			want:   []string{node + "env HOLDFAST_AUTH value = issued", node + "env HOLDFAST_AUTH_TOKEN_LIFETIME value = 5m"},
			alone:  true,
		},
		{
			name:   "JWT with the rules of the program",
			values: `auth: {jwt: {existingSecret: my-jwt}, programRules: true}`,
			want:   []string{node + "env HOLDFAST_AUTH value = jwt"},
			alone:  true,
		},
		{
			name:   "shared JWT secret",
			values: `auth: {jwt: {existingSecret: my-jwt}, custom: true, ` + someRule + `}`,
			want: []string{
				node + "env HOLDFAST_AUTH value = jwt,custom",
				node + "env HOLDFAST_AUTH_SECRET_FILE value = /etc/holdfast/jwt/secret",
				node + "volumeMounts jwt mountPath = /etc/holdfast/jwt",
				volumes + "jwt secret = {secretName: my-jwt, defaultMode: 288, items: [{key: secret, path: secret}]}",
			},
			alone: true,
		},
		{
			name:   "JWKS in the values",
			values: `auth: {jwt: {issuer: me, audience: chat, jwks: {keys: [{kty: OKP}]}}, ` + someRule + `}`,
			want: []string{
				node + "env HOLDFAST_AUTH_JWKS value = /etc/holdfast/access/jwks.json",
				`ConfigMap/holdfast-access data jwks.json = '{"keys":[{"kty":"OKP"}]}'`,
			},
			alone: true,
		},
		{
			name: "TLS by cert-manager",
			values: everything + `
publicTLS: {enabled: true, certManager: {issuerRef: {name: ca}}}
adminTLS: {enabled: true, certManager: {issuerRef: {name: ca, kind: ClusterIssuer}, duration: 48h}}`,
			want: []string{
				"Certificate/holdfast-public-tls spec dnsNames = [holdfast, holdfast.apps, holdfast.apps.svc, holdfast.apps.svc.cluster.local, " +
					"'*.holdfast-headless.apps.svc']",
				"Certificate/holdfast-public-tls spec usages = [digital signature, server auth]",
				"Certificate/holdfast-admin-tls spec dnsNames = [holdfast-admin.apps.svc, localhost]",
				"Certificate/holdfast-admin-tls spec duration = 48h",
				volumes + "public-tls secret secretName = holdfast-public-tls",
				volumes + "admin-tls secret secretName = holdfast-admin-tls",
				node + "env HOLDFAST_HTTP_KEY value = /etc/holdfast/public-tls/tls.key",
				node + "env HOLDFAST_ADMIN_CERT value = /etc/holdfast/admin-tls/tls.crt",
				node + "env HOLDFAST_ADMIN_SERVER_NAME value = holdfast-admin.apps.svc",
				node + "env HOLDFAST_ADVERTISE_URL value = https://$(HOLDFAST_NAME).holdfast-headless.apps.svc:8080",
				node + "startupProbe httpGet scheme = HTTPS",
				node + "readinessProbe httpGet scheme = HTTPS",
				node + "livenessProbe httpGet scheme = HTTPS",
				scaler + "spec template spec containers holdfast env HOLDFAST_ADMIN_CA value = /etc/holdfast/admin-tls/ca.crt",
				scaler + "spec template spec volumes admin-tls secret items = [{key: ca.crt, path: ca.crt}]",
				"Service/holdfast spec ports http appProtocol = https",
				"Service/holdfast-admin spec ports admin appProtocol = https",
				"Ingress/holdfast metadata annotations nginx.ingress.kubernetes.io/backend-protocol = HTTPS",
				"ServiceMonitor/holdfast spec endpoints 0 scheme = https",
				"ServiceMonitor/holdfast spec endpoints 0 tlsConfig = {serverName: holdfast-admin.apps.svc, " +
					"ca: {secret: {name: holdfast-admin-tls, key: ca.crt}}}",
			},
			alone: true,
		},
		{
			name:   "public certificate for an external name",
			values: open + `publicTLS: {enabled: true, hosts: [chat.example.com], certManager: {issuerRef: {name: acme}}}`,
			want: []string{
				"Certificate/holdfast-public-tls spec dnsNames = [chat.example.com]",
				node + "env HOLDFAST_PUBLIC_HOST value = holdfast.$(POD_NAMESPACE),*.holdfast-headless,*.holdfast-headless.$(POD_NAMESPACE)," +
					"chat.example.com",
			},
			none:  []string{node + "livenessProbe httpGet scheme"},
			alone: true,
		},
		{
			name: "existing TLS and admin Secrets",
			values: `{publicTLS: {enabled: true, existingSecret: my-public}, adminTLS: {enabled: true, existingSecret: my-admin},
				secret: {existingSecret: my-key, existingAdminSecret: my-token}}`,
			want: []string{
				volumes + "public-tls secret secretName = my-public", volumes + "admin-tls secret secretName = my-admin",
				volumes + "secret secret secretName = my-key", volumes + "admin secret secretName = my-token",
			},
			none:  []string{"Certificate/holdfast-public-tls", "Certificate/holdfast-admin-tls"},
			alone: true,
		},
	}
}

// Values that would leave a cluster open, or keep it from starting, fail before anything is installed.
func TestInvalidAccessValues(t *testing.T) {
	c := loadChart(t)
	const jwt = "jwt: {existingSecret: my-jwt}, "
	for _, row := range []struct{ values, want string }{
		{`auth: {` + someRule + `}`, "would have no effect"},
		{`auth: {programRules: true}`, "would have no effect"},
		{`auth: {guests: true, programRules: true, ` + someRule + `}`, "either auth.rules or auth.programRules"},
		{`auth: {guests: true, disabled: true}`, "cannot be combined"},
		{`auth: {tokenLifetime: 5m}`, "requires auth.guests"},
		{`auth: {guests: true, rules: [{routes: []}]}`, "routes"},
		{`ingress: {enabled: true, hosts: [a.example]}`, "ingress.enabled exposes the cluster"},
		{`httpRoute: {enabled: true, parentRefs: [{name: a}], hostnames: [a.example]}`, "httpRoute.enabled exposes"},
		{`service: {type: LoadBalancer}`, "service.type exposes"},
		{`service: {type: NodePort}`, "service.type exposes"},
		{`config: {publicHosts: [a.example]}`, "config.publicHosts exposes"},
		{`config: {trustedProxies: [10.0.0.0/8]}`, "config.trustedProxies exposes"},
		{`publicTLS: {enabled: true, existingSecret: a, hosts: [a.example]}`, "publicTLS.hosts exposes"},
		{`auth: {disabled: true, ` + jwt + someRule + `}`, "cannot be combined"},
		{`auth: {` + jwt + `rules: [{worker: true}]}`, "worker"},
		{`auth: {` + jwt + `rules: [{worker: a, methods: [WEBSOCKET]}]}`, "methods"},
		{`config: {trustedHeaders: [A]}`, "requires config.trustedProxies"},
		{`{config: {builtinClasses: [Counter]}, chaos: {enabled: true}}`, "needs all built-in classes"},
		{`auth: {jwt: {audience: chat}}`, "require auth.jwt.issuer"},
		{`auth: {jwt: {issuer: me}, ` + someRule + `}`, "requires auth.jwt.audience"},
		{`auth: {jwt: {existingSecret: my-jwt, jwksURL: "https://a"}, ` + someRule + `}`, "at most one"},
		{`auth: {` + jwt + `rules: []}`, "auth.rules is empty"},
		{`auth: {` + jwt + `rules: [{class: A, name: b, method: GET}]}`, "method"},
		{`{auth: {` + jwt + someRule + `}, chaos: {enabled: true}}`, "chaos"},
		{`adminTokens: [{name: alice, roles: [read], sha256: the-token-itself}]`, "sha256"},
		{`adminTokens: [{name: alice, roles: [root], sha256: ` + someHash + `}]`, "roles"},
		{`adminTLS: {enabled: true}`, "adminTLS.existingSecret"},
		{`secret: {existingAdminSecret: my-token}`, "secret.existingSecret"},
	} {
		if _, err := render(c, parseValues(t, row.values)); err == nil || !strings.Contains(err.Error(), row.want) {
			t.Errorf("render(%s) = %v, want an error with %q", row.values, err, row.want)
		}
	}
}

// helm upgrade --reuse-values replaces the chart's defaults with those of the installed chart, which
// may lack the access values. The cluster key must then stay in the Secret that the nodes already use.
func TestUpgradeWithEarlierDefaults(t *testing.T) {
	c, inspect := loadChart(t), newInspector(t)
	for _, key := range []string{"auth", "adminTokens", "auditLog", "publicTLS", "adminTLS"} {
		delete(c.Values, key)
	}
	delete(c.Values["secret"].(map[string]any), "existingAdminSecret")
	for values, auth := range map[string]string{
		`{}`: "none",
		`{auth: {jwt: {existingSecret: my-jwt}, ` + someRule + `}, adminTLS: {enabled: true, existingSecret: my-tls}}`: "jwt",
	} {
		r := mustRender(t, c, parseValues(t, values))
		inspect.all(t, r)
		expect(t, r, node+"env HOLDFAST_AUTH value = "+auth)
		expect(t, r, volumes+"secret secret = {secretName: holdfast-secret, defaultMode: 288, items: [{key: cluster.key, path: cluster.key}]}")
	}
}
