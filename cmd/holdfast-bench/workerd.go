package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
)

// workerdConfig serves the project to loopback and keeps its objects on the disk.
const workerdConfig = `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [(name = "main", worker = .main), (name = "disk", disk = (path = %q, writable = true))],
  sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")],
);
const main :Workerd.Worker = (
  modules = [(name = "index.js", esModule = embed "index.js")],
  compatibilityDate = "2026-12-01",
  durableObjectNamespaces = [(className = "Counter", uniqueKey = "counter"), (className = "ChatRoom", uniqueKey = "chatroom"),
    (className = "Words", uniqueKey = "words")],
  durableObjectStorage = (localDisk = "disk"),
  bindings = [(name = "Counter", durableObjectNamespace = "Counter"), (name = "ChatRoom", durableObjectNamespace = "ChatRoom"),
    (name = "Words", durableObjectNamespace = "Words")],
);
`

// startWorkerd serves a module with Cloudflare's runtime. template is its configuration, with %q
// for the data directory.
func startWorkerd(ctx context.Context, o options, dir, template string, module []byte) (*process, error) {
	path, err := exec.LookPath(o.workerd)
	if err != nil {
		return nil, fmt.Errorf("workerd: %w (run npm install workerd, and pass -workerd node_modules/.bin/workerd)", err)
	}
	home, err := os.MkdirTemp(dir, "workerd-")
	if err != nil {
		return nil, err
	}
	objects := filepath.Join(home, "objects")
	if err := os.Mkdir(objects, 0o750); err != nil {
		return nil, err
	}
	config := filepath.Join(home, "workerd.capnp")
	for file, data := range map[string][]byte{config: fmt.Appendf(nil, template, objects), filepath.Join(home, "index.js"): module} {
		if err := os.WriteFile(file, data, 0o600); err != nil {
			return nil, err
		}
	}
	p, lines, err := launch(ctx, nil, path, "serve", "--control-fd=1", config)
	if err != nil {
		return nil, err
	}
	for lines.Scan() {
		var message struct {
			Event string `json:"event"`
			Port  int    `json:"port"`
		}
		if json.Unmarshal(lines.Bytes(), &message) == nil && message.Event == "listen" {
			p.httpAddr = net.JoinHostPort("127.0.0.1", strconv.Itoa(message.Port))
			return p, nil
		}
	}
	return nil, fmt.Errorf("workerd exited without printing its address: %w", p.cmd.Wait())
}
