package javascript

import (
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/objects"
	"github.com/holdfast-dev/holdfast/objects/js/project"
)

// BenchmarkIncrement increments one counter from many clients. It compares a JavaScript class behind
// a Worker with a Go class. The measured time includes the clients' work.
func BenchmarkIncrement(b *testing.B) {
	dir := b.TempDir()
	file := filepath.Join(dir, "clicks.bundle")
	writeProject(b, dir, counterSource(""))
	if err := build(b.Context(), io.Discard, dir, file, project.Options{}); err != nil {
		b.Fatal(err)
	}
	e := Extend(cmd.Program{}, cmd.IOStreams{})
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	e.AddFlags(flags)
	if err := flags.Parse([]string{"--script", file}); err != nil {
		b.Fatal(err)
	}
	config := holdfast.Config{
		Dir: filepath.Join(dir, "node"), Classes: objects.Classes(), HTTPAddr: "127.0.0.1:0", Shards: 4, Log: slog.New(slog.DiscardHandler),
	}
	script, err := e.Configure(&config)
	if err != nil {
		b.Fatal(err)
	}
	defer script.Close()
	node, err := holdfast.Start(b.Context(), config)
	if err != nil {
		b.Fatal(err)
	}
	defer node.Close()
	if err := script.Attach(b.Context(), node); err != nil {
		b.Fatal(err)
	}
	for name, path := range map[string]string{"JavaScript": "/?id=a", "Go": "/objects/Counter/a/increment"} {
		b.Run(name, func(b *testing.B) {
			const clients = 64
			b.SetParallelism(clients)
			transport := &http.Transport{MaxIdleConnsPerHost: 2 * clients}
			defer transport.CloseIdleConnections()
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					resp, err := (&http.Client{Transport: transport}).Post("http://"+node.HTTPAddr().String()+path, "", nil)
					if err != nil {
						b.Error(err)
						return
					}
					if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
						b.Errorf("%s: %s, %v", path, resp.Status, err)
					}
					resp.Body.Close()
				}
			})
		})
	}
}
