package traceexport

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
)

const (
	varExporter   = "OTEL_TRACES_EXPORTER"
	varSampler    = "OTEL_TRACES_SAMPLER"
	varSamplerArg = "OTEL_TRACES_SAMPLER_ARG"

	// Each OTLP setting has a variable for traces, which takes precedence, and one for all signals.
	prefixTraces = "OTEL_EXPORTER_OTLP_TRACES_"
	prefixAll    = "OTEL_EXPORTER_OTLP_"
)

// The values of varExporter.
const (
	exporterNone    = "none"
	exporterOTLP    = "otlp"
	exporterConsole = "console"
)

// Defaults of the OpenTelemetry specification.
const (
	defaultEndpoint = "http://localhost:4318"
	defaultTimeout  = 10 * time.Second
)

// environment looks up a variable, like os.LookupEnv. The SDK itself reads the variables of the
// resource, the batch processor and the span limits.
type environment func(name string) (string, bool)

func (env environment) get(name string) string {
	if env == nil {
		return ""
	}
	value, _ := env(name)
	return strings.TrimSpace(value)
}

// setting returns the value of an OTLP setting, such as "TIMEOUT", and the name of its variable.
func (env environment) setting(suffix string) (value, name string) {
	if value = env.get(prefixTraces + suffix); value != "" {
		return value, prefixTraces + suffix
	}
	return env.get(prefixAll + suffix), prefixAll + suffix
}

// exporter returns the selected exporter. Unlike in the specification, OTLP is the default only if an
// endpoint is set.
func (env environment) exporter() (string, error) {
	exporter := strings.ToLower(env.get(varExporter))
	endpoint, _ := env.setting("ENDPOINT")
	switch {
	case strings.EqualFold(env.get("OTEL_SDK_DISABLED"), "true"), exporter == "" && endpoint == "":
		return exporterNone, nil
	case exporter == "", exporter == exporterOTLP, exporter == exporterConsole, exporter == exporterNone:
		return cmp.Or(exporter, exporterOTLP), nil
	}
	return "", fmt.Errorf("%s is %q: want otlp, console or none", varExporter, exporter)
}

// sampler does not leave the variables to the SDK, which samples every trace if they are invalid.
func (env environment) sampler() (s sampler, err error) {
	name, parentBased := strings.CutPrefix(strings.ToLower(cmp.Or(env.get(varSampler), "parentbased_always_on")), "parentbased_")
	var ratio float64
	switch name {
	case "always_on":
		ratio = 1
	case "always_off":
	case "traceidratio":
		ratio, err = strconv.ParseFloat(cmp.Or(env.get(varSamplerArg), "1"), 64)
		if err != nil || !(ratio >= 0 && ratio <= 1) {
			return s, fmt.Errorf("%s is %q: want a number from 0 to 1, such as 0.01", varSamplerArg, env.get(varSamplerArg))
		}
	default:
		return s, fmt.Errorf("%s is %q: want always_on, always_off or traceidratio, with or without the prefix parentbased_",
			varSampler, env.get(varSampler))
	}
	return newSampler(ratio, parentBased), nil
}

// otlpSettings describe how to reach a collector.
type otlpSettings struct {
	endpoint *url.URL
	header   http.Header
	timeout  time.Duration // for one batch, including retries
	gzip     bool
	tls      *tls.Config
}

// otlp reads the settings. Its errors quote neither the endpoint nor the headers, which may hold secrets.
func (env environment) otlp() (s otlpSettings, err error) {
	if protocol, name := env.setting("PROTOCOL"); protocol != "" && protocol != "http/protobuf" {
		return s, fmt.Errorf("%s is %q: only http/protobuf is supported, which collectors serve on port 4318", name, protocol)
	}
	endpoint, name := env.setting("ENDPOINT")
	s.endpoint, err = url.Parse(cmp.Or(endpoint, defaultEndpoint))
	if err != nil || s.endpoint.Host == "" || s.endpoint.Scheme != "http" && s.endpoint.Scheme != "https" {
		return s, fmt.Errorf("%s is invalid: want a URL such as %s", name, defaultEndpoint)
	}
	if name == prefixAll+"ENDPOINT" {
		s.endpoint = s.endpoint.JoinPath("v1/traces")
	}
	s.timeout = defaultTimeout
	if timeout, name := env.setting("TIMEOUT"); timeout != "" {
		ms, err := strconv.ParseUint(timeout, 10, 32)
		if err != nil || ms == 0 {
			return s, fmt.Errorf("%s is %q: want a positive number of milliseconds", name, timeout)
		}
		s.timeout = time.Duration(ms) * time.Millisecond
	}
	compression, name := env.setting("COMPRESSION")
	if s.gzip = compression == "gzip"; !s.gzip && compression != "" && compression != "none" {
		return s, fmt.Errorf("%s is %q: want gzip or none", name, compression)
	}
	if s.header, err = env.headers(); err != nil {
		return s, err
	}
	s.tls, err = env.tls()
	return s, err
}

func (env environment) headers() (http.Header, error) {
	list, name := env.setting("HEADERS")
	header := make(http.Header)
	for pair := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		key, escaped, ok := strings.Cut(pair, "=")
		value, err := url.PathUnescape(strings.TrimSpace(escaped))
		if key = strings.TrimSpace(key); !ok || err != nil || !httpguts.ValidHeaderFieldName(key) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, fmt.Errorf("%s is invalid: want name=value pairs with percent-encoded values, separated by commas", name)
		}
		header.Add(key, value)
	}
	return header, nil
}

func (env environment) tls() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if path, name := env.setting("CERTIFICATE"); path != "" {
		pem, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s: %s has no certificate in PEM format", name, path)
		}
	}
	cert, certName := env.setting("CLIENT_CERTIFICATE")
	key, keyName := env.setting("CLIENT_KEY")
	if cert == "" && key == "" {
		return config, nil
	}
	// The files are read for each handshake, so that a renewed certificate needs no restart.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("%s and %s: %w", certName, keyName, err)
		}
		return &pair, nil
	}
	_, err := config.GetClientCertificate(nil)
	return config, err
}
