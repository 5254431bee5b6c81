package traceexport

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	firstBackoff     = 250 * time.Millisecond
	logInterval      = time.Minute // between two entries about failures
	maxResponseBytes = 64 << 10
)

// client sends spans to a collector with OTLP over HTTP. It implements otlptrace.Client.
type client struct {
	settings otlpSettings
	http     *http.Client
	exported *atomic.Uint64
	log      *slog.Logger
	failures rate.Sometimes

	stopping chan struct{}   // closed by abortAfter; there are no retries from then on
	aborted  context.Context // cancels all requests
	abort    context.CancelFunc
}

func newClient(settings otlpSettings, exported *atomic.Uint64, log *slog.Logger) *client {
	c := &client{
		settings: settings, exported: exported, log: log, failures: rate.Sometimes{Interval: logInterval}, stopping: make(chan struct{}),
		http: &http.Client{
			Transport: &http.Transport{
				Proxy: http.ProxyFromEnvironment, TLSClientConfig: settings.tls, ForceAttemptHTTP2: true, IdleConnTimeout: time.Minute,
				DialContext: (&net.Dialer{Timeout: settings.timeout}).DialContext, TLSHandshakeTimeout: settings.timeout,
			},
			// A redirect would send the headers, which hold credentials, to another server.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
	c.aborted, c.abort = context.WithCancel(context.Background())
	return c
}

// abortAfter ends retries at once, and all requests after d. It must be called at most once.
func (c *client) abortAfter(d time.Duration) *time.Timer {
	close(c.stopping)
	return time.AfterFunc(d, c.abort)
}

// Start implements otlptrace.Client. It does not connect, so the collector need not be running.
func (c *client) Start(context.Context) error { return nil }

// Stop implements otlptrace.Client.
func (c *client) Stop(context.Context) error {
	c.abort()
	c.http.CloseIdleConnections()
	return nil
}

// UploadTraces implements otlptrace.Client. It logs a failure instead of returning it, because the SDK
// would pass it to the global error handler.
func (c *client) UploadTraces(ctx context.Context, batch []*tracepb.ResourceSpans) error {
	spans := 0
	for _, resource := range batch {
		for _, scope := range resource.GetScopeSpans() {
			spans += len(scope.GetSpans())
		}
	}
	if err := c.upload(ctx, batch); err != nil {
		c.failures.Do(func() {
			c.log.Warn("cannot export spans; dropping them", "collector", c.settings.endpoint.Host, "spans", spans, "error", err)
		})
	} else {
		c.exported.Add(uint64(spans))
	}
	return nil
}

// upload sends a batch, and retries temporary failures until the timeout.
func (c *client) upload(ctx context.Context, batch []*tracepb.ResourceSpans) error {
	// OTLP defines TracesData to have the same encoding as ExportTraceServiceRequest.
	body, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: batch})
	if err != nil {
		return err
	}
	if c.settings.gzip {
		var compressed bytes.Buffer
		w := gzip.NewWriter(&compressed)
		_, _ = w.Write(body) // writes to a buffer cannot fail
		_ = w.Close()
		body = compressed.Bytes()
	}
	ctx, cancel := context.WithTimeout(ctx, c.settings.timeout)
	defer cancel()
	defer context.AfterFunc(c.aborted, cancel)()
	for failures := 1; ; failures++ {
		again, after, err := c.post(ctx, body)
		if !again {
			return err
		}
		backoff := retry.Backoff{First: firstBackoff, Max: c.settings.timeout}.After(failures)
		select {
		case <-time.After(max(after, backoff/2+rand.N(backoff))):
		case <-ctx.Done():
			return err
		case <-c.stopping:
			return err
		}
	}
}

// post makes one attempt. If it may be repeated, after is the delay that the collector has asked for.
func (c *client) post(ctx context.Context, body []byte) (again bool, after time.Duration, _ error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.settings.endpoint.String(), bytes.NewReader(body))
	if err != nil {
		return false, 0, withoutURL(err)
	}
	request.Header = c.settings.header.Clone()
	request.Header.Set("Content-Type", "application/x-protobuf")
	if c.settings.gzip {
		request.Header.Set("Content-Encoding", "gzip")
	}
	response, err := c.http.Do(request)
	if err != nil {
		return true, 0, withoutURL(err)
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, maxResponseBytes)) // only to keep the connection
	switch response.StatusCode {
	case http.StatusOK, http.StatusAccepted, http.StatusNoContent:
		return false, 0, nil
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		seconds, _ := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 16)
		again, after = true, time.Duration(seconds)*time.Second
	}
	return again, after, fmt.Errorf("the collector responded with status %d", response.StatusCode)
}

// withoutURL removes the URL, whose path or query may hold a token, from an error of net/http.
func withoutURL(err error) error {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		return wrapped.Err
	}
	return err
}
