package cmd

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
)

const (
	checkRetryInterval    = 500 * time.Millisecond
	checkAttemptTimeout   = 10 * time.Second
	maxCheckResponseBytes = 64 << 10
)

func newCheckCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check URL...",
		Short: "Write an object through one node and read it through the others",
		Long: `Create a Counter object through the first URL, increment it, and verify its value through
each of the other URLs. The URLs are public listeners (--http) or a reverse proxy in front
of them. Requests are retried until --timeout while a node is starting or a shard has no
owner.

The object has a unique ID, uses a few bytes, and is not deleted.`,
		Example: `  holdfast check http://127.0.0.1:8080 http://127.0.0.1:8180`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return command.Usage(errors.New("check requires at least one node URL, such as http://127.0.0.1:8080"))
			}
			return nil
		},
	}
	output := command.AddOutput(cmd.Flags())
	timeout := cmd.Flags().Duration("timeout", 30*time.Second, "how long to keep retrying")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		nodes, err := parseNodeURLs(args)
		if err = errors.Join(err, output.Validate(), command.CheckRange("timeout", *timeout, time.Second, time.Hour)); err != nil {
			return command.Usage(err)
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), *timeout)
		defer cancel()
		c := smokeTest{http: &http.Client{Timeout: checkAttemptTimeout, Transport: &http.Transport{DisableKeepAlives: true}}, progress: s.Stdout}
		if output.JSON() {
			c.progress = io.Discard
		}
		done, err := c.run(ctx, nodes)
		if err != nil {
			return err
		}
		if output.JSON() {
			return command.WriteJSON(s.Stdout, done)
		}
		_, err = fmt.Fprintln(s.Stdout, "All addresses serve the same object.")
		return err
	}
	return cmd
}

// parseNodeURLs converts addresses to base URLs. The scheme defaults to http.
func parseNodeURLs(args []string) (nodes []string, err error) {
	for _, arg := range args {
		text := strings.TrimSuffix(arg, "/")
		if !strings.Contains(text, "://") {
			text = "http://" + text
		}
		u, parseErr := url.Parse(text)
		if parseErr != nil || u.Host == "" || u.Path != "" || u.RawQuery != "" || u.Scheme != "http" && u.Scheme != "https" {
			err = errors.Join(err, fmt.Errorf("invalid node URL %q: want one such as http://127.0.0.1:8080", arg))
		}
		nodes = append(nodes, text)
	}
	return nodes, err
}

// checkResult is the JSON output of the check command.
type checkResult struct {
	Class   string   `json:"class"`
	ID      string   `json:"id"`
	Value   int64    `json:"value"`
	Written string   `json:"written"` // URL used for the write
	Read    []string `json:"read"`    // URLs used for the reads
}

// smokeTest writes a new object and verifies that every node returns the value.
type smokeTest struct {
	http     *http.Client
	progress io.Writer
}

func (c smokeTest) run(ctx context.Context, nodes []string) (checkResult, error) {
	done := checkResult{Class: "Counter", Written: nodes[0]}
	var created struct{ ID string }
	if err := c.send(ctx, http.MethodPost, nodes[0]+"/ids/"+done.Class, http.StatusCreated, &created); err != nil {
		return done, fmt.Errorf("create an object through %s: %w", nodes[0], err)
	}
	done.ID = created.ID
	path := "/ids/" + done.Class + "/" + url.PathEscape(done.ID)
	var counter struct{ Value int64 }
	if err := c.send(ctx, http.MethodPost, nodes[0]+path+"/increment", http.StatusOK, &counter); err != nil {
		return done, fmt.Errorf("write through %s: %w", nodes[0], err)
	}
	if counter.Value != 1 {
		return done, fmt.Errorf("write through %s: the new counter is %d after one increment, want 1", nodes[0], counter.Value)
	}
	done.Value = counter.Value
	if err := c.logf("wrote object %s through %s", done.ID, nodes[0]); err != nil {
		return done, err
	}
	others := nodes[1:]
	if len(others) == 0 {
		others = nodes
	}
	for _, node := range others {
		counter.Value = 0
		if err := c.send(ctx, http.MethodGet, node+path+"/get", http.StatusOK, &counter); err != nil {
			return done, fmt.Errorf("read through %s after writing through %s: %w", node, nodes[0], err)
		}
		if counter.Value != done.Value {
			return done, fmt.Errorf("read through %s: the counter is %d, but %d was written and acknowledged through %s", node,
				counter.Value, done.Value, nodes[0])
		}
		if err := c.logf("read it through %s", node); err != nil {
			return done, err
		}
		done.Read = append(done.Read, node)
	}
	return done, nil
}

func (c smokeTest) logf(format string, args ...any) error {
	_, err := fmt.Fprintf(c.progress, format+"\n", args...)
	return err
}

// send retries a request until it gets a final response. All attempts share an idempotency key, so
// a write takes effect exactly once.
func (c smokeTest) send(ctx context.Context, method, address string, want int, into any) error {
	key := rand.Text()
	transient := func(err error) bool {
		response, ok := errors.AsType[*adminclient.ResponseError](err)
		return !ok || response.Status == http.StatusServiceUnavailable || response.Status == http.StatusGatewayTimeout
	}
	return retryTransient(ctx, checkRetryInterval, transient, func() error { return c.try(ctx, method, address, key, want, into) })
}

func (c smokeTest) try(ctx context.Context, method, address, key string, want int, into any) error {
	request, err := http.NewRequestWithContext(ctx, method, address, http.NoBody)
	if err != nil {
		return err
	}
	if method == http.MethodPost {
		request.Header.Set("Idempotency-Key", key)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return adminclient.WithoutURL(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxCheckResponseBytes))
	if err != nil {
		return fmt.Errorf("read response: %w", err)
	}
	if response.StatusCode != want {
		return adminclient.ParseError("the server", response.StatusCode, body)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("the server is not a Holdfast node: %w", err)
	}
	return nil
}
