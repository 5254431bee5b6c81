package devserver

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
)

// MaxNodes limits Options.Nodes.
const MaxNodes = 9

// DefaultHTTPAddr is that of the serve command.
const DefaultHTTPAddr = "127.0.0.1:8080"

// portStep is the distance between the ports of two nodes.
const portStep = 100

// Options describes the local nodes, whatever they run.
type Options struct {
	Nodes int  // 1 to MaxNodes
	Fresh bool // delete the data of earlier runs

	// HTTPAddr and AdminAddr are the first node's addresses. AdminAddr may be empty; see Admin.
	HTTPAddr, AdminAddr string

	Stdin          io.Reader // node numbers to kill or restart; may be nil
	Stdout, Stderr io.Writer // must be safe for concurrent use
}

// AddFlags adds a flag for each option. The current values are the defaults.
func (o *Options) AddFlags(flags *pflag.FlagSet) {
	flags.SortFlags = false
	flags.IntVar(&o.Nodes, "nodes", o.Nodes, "number of nodes")
	flags.StringVar(&o.HTTPAddr, "http", o.HTTPAddr, "address of the first node's public listener; each further node adds 100 to all ports")
	flags.StringVar(&o.AdminAddr, "admin", o.AdminAddr, "address of the first node's admin listener (default: loopback, --http port + 1)")
	flags.BoolVar(&o.Fresh, "fresh", o.Fresh, "delete the data of earlier runs")
}

// Validate returns a usage error that names all invalid flags, or nil.
func (o Options) Validate() error {
	err := errors.Join(command.CheckAddress("http", o.HTTPAddr), command.CheckRange("nodes", o.Nodes, 1, MaxNodes))
	if o.AdminAddr != "" {
		err = errors.Join(err, command.CheckAddress("admin", o.AdminAddr))
	}
	if err != nil {
		return command.Usage(err)
	}
	return nil
}

// Admin returns AdminAddr or its default. The default is a loopback address, because the admin API
// needs no token in development.
func (o Options) Admin() string { return cmp.Or(o.AdminAddr, addToPort(o.loopback(), 1)) }

// loopback returns HTTPAddr, with a loopback host if it has another.
func (o Options) loopback() string {
	host, port, _ := net.SplitHostPort(o.HTTPAddr) // checked by Validate
	if !net.ParseIP(host).IsLoopback() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}

// members lays out the nodes. A single node has its data in dir, and no peers.
func (o Options) members(dir string) []localnode.Member {
	if o.Nodes == 1 {
		return []localnode.Member{{Name: "node-1", Data: dir, HTTP: o.HTTPAddr, Admin: o.Admin()}}
	}
	members := make([]localnode.Member, o.Nodes)
	for i := range members {
		name, offset := fmt.Sprint("node-", i+1), i*portStep
		members[i] = localnode.Member{
			Name: name, Data: filepath.Join(dir, name), KeyFile: filepath.Join(dir, "cluster.key"),
			HTTP: addToPort(o.HTTPAddr, offset), Admin: addToPort(o.Admin(), offset),
			Peer: addToPort(o.loopback(), offset+2), Gossip: addToPort(o.loopback(), offset+3),
		}
	}
	return members
}

// DataDir returns the name of the directory for the nodes' data. For one node, it is the default of --data.
func (o Options) DataDir() string {
	if o.Nodes == 1 {
		return "holdfast-data"
	}
	return "holdfast-cluster"
}

// URLs returns the URLs of the nodes' public listeners.
func (o Options) URLs() []string {
	urls := make([]string, o.Nodes)
	for i := range urls {
		urls[i] = "http://" + command.Dialable(addToPort(o.HTTPAddr, i*portStep))
	}
	return urls
}

// Origins returns the origins of the pages that the nodes serve: their URLs, also with the name localhost.
func (o Options) Origins() []string {
	origins := o.URLs()
	for _, url := range origins {
		if host, port, _ := net.SplitHostPort(url[len("http://"):]); host == "127.0.0.1" {
			origins = append(origins, "http://localhost:"+port)
		}
	}
	return origins
}

// addToPort adds n to the port of address. It does not change port 0, which selects a free port.
func addToPort(address string, n int) string {
	host, text, _ := net.SplitHostPort(address)
	port, err := strconv.Atoi(text)
	if err != nil || port == 0 {
		return address
	}
	return net.JoinHostPort(host, strconv.Itoa(port+n))
}

// printf prints a progress message and ignores write errors.
func printf(out io.Writer, format string, args ...any) { _, _ = fmt.Fprintf(out, format, args...) }
