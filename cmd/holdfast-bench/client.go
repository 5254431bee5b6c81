package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// httpLoad generates HTTP load. Each client has one connection and sends its next request as soon
// as it gets a response. The clients are spread evenly over the addresses.
type httpLoad struct {
	addresses []string
	clients   int
	path      func(client, request int) string
	tokens    []string // if not nil, the bearer token of each client

	// unavailable is the number of 503 and 504 responses tolerated per connection. They occur when
	// leaders change on an overloaded machine.
	unavailable int
}

type loadResult struct {
	rate        float64 // successful requests per second
	latencies   []time.Duration
	unavailable int // 503 and 504 responses
}

var errUnavailable = errors.New("unavailable")

// run sends requests for the given duration, at least one per connection.
func (l httpLoad) run(ctx context.Context, length time.Duration) (loadResult, error) {
	started, results := time.Now(), make([]loadResult, l.clients)
	_, err := perSecond(ctx, l.clients, 0, func(client int) (err error) {
		results[client], err = l.client(ctx, client, started.Add(length))
		return err
	})
	var total loadResult
	for _, one := range results {
		total.latencies = append(total.latencies, one.latencies...)
		total.unavailable += one.unavailable
	}
	total.rate = float64(len(total.latencies)) / time.Since(started).Seconds()
	return total, err
}

func (l httpLoad) client(ctx context.Context, client int, end time.Time) (result loadResult, err error) {
	connection, err := dial(ctx, l.addresses[client%len(l.addresses)])
	if err != nil {
		return loadResult{}, err
	}
	defer connection.Close() //nolint:errcheck // the sample is complete
	if l.tokens != nil {
		connection.headers = "Authorization: Bearer " + l.tokens[client] + "\r\n"
	}
	for request := 0; ; request++ {
		begin := time.Now()
		err := connection.post(l.path(client, request))
		now := time.Now()
		switch {
		case err == nil:
			result.latencies = append(result.latencies, now.Sub(begin))
		case errors.Is(err, errUnavailable) && result.unavailable < l.unavailable:
			result.unavailable++
		default:
			return loadResult{}, err
		}
		if now.After(end) {
			return result, nil
		}
	}
}

// httpConn is a minimal HTTP/1.1 client. The overhead of net/http's client would hide part of the
// difference between the servers being compared.
type httpConn struct {
	net.Conn

	address   string
	headers   string // further header lines of every request
	responses *bufio.Reader
	request   bytes.Buffer
}

func dial(ctx context.Context, address string) (*httpConn, error) {
	var dialer net.Dialer
	c, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return &httpConn{Conn: c, address: address, responses: bufio.NewReader(c)}, nil
}

// post sends a request without a body and expects status 200.
func (c *httpConn) post(path string) error {
	return c.do(http.MethodPost, path)
}

func (c *httpConn) do(method, path string) error {
	return c.send(method, path, "")
}

func (c *httpConn) send(method, path, body string) error {
	c.request.Reset()
	fmt.Fprintf(&c.request, "%s %s HTTP/1.1\r\nHost: %s\r\n%sContent-Length: %d\r\n\r\n%s",
		method, path, c.address, c.headers, len(body), body)
	if _, err := c.Write(c.request.Bytes()); err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	line, err := c.responses.ReadSlice('\n')
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	status := string(bytes.TrimSpace(line))
	if strings.HasPrefix(status, "HTTP/1.1 500 ") { // include the body, which has the cause
		rest, _ := c.responses.Peek(c.responses.Buffered())
		status += "\n" + string(rest)
	}
	if err := c.skipRest(); err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	switch {
	case strings.HasPrefix(status, "HTTP/1.1 200 "):
		return nil
	case strings.HasPrefix(status, "HTTP/1.1 503 "), strings.HasPrefix(status, "HTTP/1.1 504 "):
		return fmt.Errorf("%s %s: %w: status %q", method, path, errUnavailable, status)
	default:
		return fmt.Errorf("%s %s: status %q", method, path, status)
	}
}

// skipRest discards the headers and body of a response.
func (c *httpConn) skipRest() error {
	length := 0
	for {
		line, err := c.responses.ReadSlice('\n')
		if err != nil {
			return err
		}
		line = bytes.TrimSpace(line)
		if len(line) == 0 {
			break
		}
		if name, value, ok := strings.Cut(string(line), ":"); ok && strings.EqualFold(name, "Content-Length") {
			if length, err = strconv.Atoi(strings.TrimSpace(value)); err != nil {
				return err
			}
		}
	}
	_, err := io.CopyN(io.Discard, c.responses, int64(length))
	return err
}
