package load

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/report"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

const (
	maxMarkBytes   = 200
	controlTimeout = 10 * time.Second
	finishTimeout  = verifyTimeout + time.Minute
)

// controlServer handles requests from the "mark" and "finish" subcommands.
type controlServer struct {
	server *http.Server
	done   chan error
}

// openControl starts the control server, unless address is empty.
func openControl(ctx context.Context, address string, l *loadRun) (*controlServer, error) {
	if address == "" {
		return &controlServer{}, nil
	}
	var config net.ListenConfig
	listener, err := config.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("--control: %w", err)
	}
	c := &controlServer{done: make(chan error, 1), server: &http.Server{Handler: controlHandler(l), ReadHeaderTimeout: controlTimeout}}
	go func() { c.done <- c.server.Serve(listener) }()
	return c, nil
}

// close stops the server after pending finish requests have received the report.
func (c *controlServer) close() error {
	if c.server == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), controlTimeout)
	defer cancel()
	err := c.server.Shutdown(ctx)
	if served := <-c.done; !errors.Is(served, http.ErrServerClosed) {
		err = errors.Join(err, served)
	}
	return err
}

type finishResponse struct {
	Verdict report.Verdict
	Report  string
}

func controlHandler(l *loadRun) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /mark", func(w http.ResponseWriter, r *http.Request) {
		name, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxMarkBytes))
		if err != nil || strings.TrimSpace(string(name)) == "" {
			http.Error(w, "a step name must have 1 to 200 bytes", http.StatusBadRequest)
			return
		}
		l.mark(strings.TrimSpace(string(name)), r.URL.Query().Has("planned"))
	})
	mux.HandleFunc("POST /finish", func(w http.ResponseWriter, r *http.Request) {
		l.stop()
		select {
		case <-l.done:
			var text strings.Builder
			if err := l.write(&text, r.FormValue("o")); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			_ = json.NewEncoder(w).Encode(finishResponse{l.result.Verdict, text.String()}) // on failure, the run still prints the report
		case <-r.Context().Done():
		}
	})
	return mux
}

// mark tells a running holdfast-load process to start a new step of its report.
func mark(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("holdfast-load mark", flag.ContinueOnError)
	address := flags.String("control", defaultControl, "control address of the run")
	planned := flags.Bool("planned", false, "require that no request through the first --url fails during this step")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() != 1 {
		return errors.New("mark takes one argument, the name of the step")
	}
	path := "/mark"
	if *planned {
		path += "?planned"
	}
	_, err := postControl(ctx, *address, path, flags.Arg(0), controlTimeout)
	return err
}

// finish ends a run and prints its report.
func finish(ctx context.Context, args []string, out io.Writer) (report.Verdict, error) {
	flags := flag.NewFlagSet("holdfast-load finish", flag.ContinueOnError)
	address := flags.String("control", defaultControl, "control address of the run")
	output := flags.String("o", "table", "report format: table, json or html")
	if err := flags.Parse(args); err != nil {
		return report.Inconclusive, err
	}
	if err := checkOutput(*output); err != nil {
		return report.Inconclusive, err
	}
	response, err := postControl(ctx, *address, "/finish?o="+*output, "", finishTimeout)
	if err != nil {
		return report.Inconclusive, err
	}
	var f finishResponse
	if err := json.Unmarshal(response, &f); err != nil {
		return report.Inconclusive, fmt.Errorf("decode the report: %w", err)
	}
	_, err = io.WriteString(out, f.Report)
	return f.Verdict, err
}

func postControl(ctx context.Context, address, path, body string, timeout time.Duration) ([]byte, error) {
	response, err := loadclient.Fetch(ctx, http.MethodPost, "http://"+address+path, body, timeout)
	if network, ok := errors.AsType[*net.OpError](err); ok && network.Op == "dial" {
		return nil, fmt.Errorf("no run is listening at %s (%w): start one with --control %[1]s", address, network.Err)
	}
	if err != nil {
		return nil, fmt.Errorf("request to the run at %s failed: %w", address, err)
	}
	return response, nil
}
