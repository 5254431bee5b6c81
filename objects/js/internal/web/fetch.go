package web

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/andybalholm/brotli"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

const bodyIdleTimeout = time.Minute // a response body fails after this long without data

// fetch takes a method, URL, headers and body, and sends one request. It returns a promise for the
// response's fields, and a function that cancels the request or the reading of its body.
func (a *API) fetch(_ engine.Value, args []engine.Value) (engine.Value, error) {
	body, err := a.bodyOf(arg(args, 3))
	if err != nil {
		return engine.Undefined(), err
	}
	request, err := outgoingRequest(arg(args, 0).Text(), arg(args, 1).Text(), headerOf(arg(args, 2).Text()), body)
	if err != nil {
		return engine.Undefined(), err
	}
	work, err := a.host.Begin()
	if err != nil {
		return engine.Undefined(), err
	}
	ctx, cancel := context.WithCancel(work.Context())
	released := make(chan error, 1)
	work.AfterCommit(func(err error) { released <- err })
	promise, resolver := a.vm.Promise()
	client := &http.Client{
		Transport:     a.host.Fetch(),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // see fetchThrough
	}
	a.background.Go(func() {
		response, err := send(client, request.WithContext(ctx), released)
		if err != nil {
			cancel()
		}
		work.Resume(func(ended error) {
			if ended != nil {
				cancel()
				if response != nil {
					_ = response.Body.Close() // the activation has ended
				}
				resolver.Free()
				return
			}
			a.settle(resolver, func() (engine.Value, error) { return a.responseFields(request, response, cancel) }, err)
		})
	})
	stop := a.vm.Function("cancel", 0, func(engine.Value, []engine.Value) (engine.Value, error) {
		cancel()
		return engine.Undefined(), nil
	})
	return a.vm.Array(promise, stop), nil
}

// outgoingRequest builds the request to send, without hop-by-hop headers.
func outgoingRequest(method, address string, header http.Header, body Body) (*http.Request, error) {
	var reader io.Reader
	switch {
	case body.Bytes != nil:
		reader = bytes.NewReader(body.Bytes)
	case body.Stream != nil:
		reader = body.Stream
	}
	request, err := http.NewRequestWithContext(context.Background(), method, address, reader)
	if err != nil || request.URL.Scheme != "http" && request.URL.Scheme != "https" {
		return nil, engine.TypeError("Fetch API cannot load: %s", address)
	}
	upgrade := method == http.MethodGet && strings.EqualFold(header.Get("Upgrade"), "websocket")
	for _, name := range []string{
		"Host", "Connection", "Keep-Alive", "Proxy-Connection", "Te", "Transfer-Encoding", "Upgrade", "Content-Length",
	} {
		header.Del(name)
	}
	if upgrade {
		header.Set("Upgrade", "websocket")
	} else if header.Get("Accept-Encoding") == "" {
		header.Set("Accept-Encoding", "gzip, br")
	}
	if header.Get("User-Agent") == "" {
		header["User-Agent"] = nil // suppress Go's default
	}
	request.Header = header
	return request, nil
}

// send waits for the output gate and then sends the request.
func send(client *http.Client, request *http.Request, released <-chan error) (*http.Response, error) {
	select {
	case err := <-released:
		if err != nil {
			return nil, err
		}
	case <-request.Context().Done():
		return nil, request.Context().Err()
	}
	response, err := client.Do(request)
	if known := (*engine.Error)(nil); errors.As(err, &known) {
		return nil, known
	}
	if err != nil {
		return nil, engine.TypeError("fetch failed: %s", err)
	}
	return response, nil
}

// responseFields returns the array from which the prelude's responseOf builds a Response.
func (a *API) responseFields(request *http.Request, response *http.Response, cancel func()) (engine.Value, error) {
	body, socket := Body{}, engine.Undefined()
	if response.StatusCode == http.StatusSwitchingProtocols {
		upgraded, err := a.host.Upgraded(response)
		if err == nil {
			socket, err = a.NewSocket(upgraded)
		}
		if err != nil {
			cancel()
			_ = response.Body.Close()
			return engine.Undefined(), err
		}
	}
	if response.Body != http.NoBody && request.Method != http.MethodHead && !nullBody(response.StatusCode) {
		body.Stream = decodeBody(response, &idleTimeoutBody{body: response.Body, cancel: cancel})
	} else {
		cancel()
	}
	_, text, _ := strings.Cut(response.Status, " ")
	return a.vm.Array(
		engine.Number(float64(response.StatusCode)), a.vm.String(text), a.vm.String(request.URL.String()),
		a.vm.String(headerText(response.Header)), a.bodyHandle(body), socket), nil
}

func nullBody(status int) bool {
	return status == http.StatusSwitchingProtocols || status == http.StatusNoContent || status == http.StatusResetContent ||
		status == http.StatusNotModified
}

// idleTimeoutBody cancels its request when a read takes longer than bodyIdleTimeout, or when it is
// closed.
type idleTimeoutBody struct {
	body   io.ReadCloser
	cancel func()
}

func (w *idleTimeoutBody) Read(b []byte) (int, error) {
	idle := time.AfterFunc(bodyIdleTimeout, w.cancel)
	n, err := w.body.Read(b)
	if !idle.Stop() && err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("no data for %s: %w", bodyIdleTimeout, err)
	}
	return n, err
}

func (w *idleTimeoutBody) Close() error {
	w.cancel()
	return w.body.Close()
}

// decodeBody decompresses a gzip or Brotli body and removes the headers that no longer apply.
func decodeBody(response *http.Response, body io.ReadCloser) io.ReadCloser {
	var decoder io.Reader
	switch strings.ToLower(response.Header.Get("Content-Encoding")) {
	case "gzip":
		decoder = &lazyGzip{source: body}
	case "br":
		decoder = brotli.NewReader(body)
	default:
		return body
	}
	response.Header.Del("Content-Encoding")
	response.Header.Del("Content-Length")
	return struct {
		io.Reader
		io.Closer
	}{decoder, body}
}

// lazyGzip defers gzip.NewReader, which blocks on the network, until the first Read.
type lazyGzip struct {
	source io.Reader
	reader *gzip.Reader
}

func (l *lazyGzip) Read(b []byte) (int, error) {
	if l.reader == nil {
		reader, err := gzip.NewReader(l.source)
		if err != nil {
			return 0, err
		}
		l.reader = reader
	}
	return l.reader.Read(b)
}
