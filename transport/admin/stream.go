package admin

import (
	"io"
	"log/slog"
	"net/http"
	"time"
)

// streamTimeout limits each read and write of a Stream.
const streamTimeout = 20 * time.Second

// Stream is an Operation result that reads the request and writes the response itself. It has no
// overall deadline. If it fails after the response has begun, the connection is aborted.
type Stream func(w http.ResponseWriter, r *http.Request) error

func (s Stream) serve(w http.ResponseWriter, r *http.Request, log *slog.Logger) {
	t := &streamIO{ResponseWriter: w, ReadCloser: r.Body, conn: http.NewResponseController(w)}
	r = r.WithContext(r.Context()) // copy: net/http inspects the original's Body
	r.Body = t
	_ = t.conn.SetWriteDeadline(time.Time{}) // a failure shows up in the next write
	defer t.allowWrite()                     // for the final flush
	switch err := s(t, r); {
	case err != nil && t.begun:
		log.Warn("admin response aborted", "path", r.URL.Path, "remote", r.RemoteAddr, "error", err)
		panic(http.ErrAbortHandler)
	case err != nil:
		fail(t, r, log, err)
	}
}

// streamIO wraps a request body and response, and renews the deadline before each read and write.
type streamIO struct {
	http.ResponseWriter
	io.ReadCloser

	conn  *http.ResponseController
	begun bool // the response has begun
	eof   bool // a read deadline would now cancel the request
}

// Read implements io.Reader.
func (t *streamIO) Read(p []byte) (int, error) {
	if t.eof || t.ReadCloser == http.NoBody {
		return 0, io.EOF
	}
	_ = t.conn.SetReadDeadline(time.Now().Add(streamTimeout))
	n, err := t.ReadCloser.Read(p)
	t.eof = err == io.EOF
	return n, err
}

// WriteHeader implements http.ResponseWriter.
func (t *streamIO) WriteHeader(status int) {
	t.begun = true
	t.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (t *streamIO) Write(p []byte) (int, error) {
	t.begun = true
	t.allowWrite()
	return t.ResponseWriter.Write(p)
}

func (t *streamIO) allowWrite() { _ = t.conn.SetWriteDeadline(time.Now().Add(streamTimeout)) }
