package node

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
)

// listeners holds a node's TCP listeners. A disabled listener is nil. Each server closes its own.
type listeners struct {
	public, admin, peer net.Listener
}

// listen opens the listeners that the program has not supplied. On error it closes all of them.
func listen(ctx context.Context, cfg *Config) (listeners, error) {
	p := cfg.supplied()
	open := func(l *net.Listener, field, address string) error {
		if *l != nil || address == "" {
			return nil
		}
		var config net.ListenConfig
		opened, err := config.Listen(ctx, "tcp", address)
		if err != nil {
			return bindError(field, err)
		}
		*l = opened
		return nil
	}
	err := open(&p.public, "HTTPAddr", cfg.Public.Addr)
	if err == nil {
		err = open(&p.admin, "AdminAddr", cfg.Admin.Addr)
	}
	if err == nil && cfg.Peers != nil {
		err = open(&p.peer, "Cluster.PeerAddr", cfg.Peers.Listener.Addr)
	}
	if err != nil {
		return listeners{}, errors.Join(err, p.close())
	}
	return p, nil
}

func bindError(field string, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return configError(field, "cannot be bound: %w; stop the process that uses the port, or choose another port", err)
	}
	return configError(field, "cannot be bound: %w", err)
}

func (p listeners) close() error {
	var errs []error
	for _, l := range []net.Listener{p.public, p.admin, p.peer} {
		if l != nil {
			errs = append(errs, l.Close())
		}
	}
	return errors.Join(errs...)
}

func addressOf(l net.Listener) net.Addr {
	if l == nil {
		return nil
	}
	return l.Addr()
}

// serverGroup runs a node's servers and collects their errors.
type serverGroup struct {
	listeners listeners

	running sync.WaitGroup
	failed  chan error // buffered, one slot per server and one for the cluster
}

const maxServers = 5

func newServerGroup(open listeners) *serverGroup {
	return &serverGroup{listeners: open, failed: make(chan error, maxServers+1)}
}

// serve runs a server on l, unless l is nil.
func (s *serverGroup) serve(l net.Listener, run func(net.Listener) error) {
	if l != nil {
		s.run(func() error { return run(l) })
	}
}

// run runs f in the background. f must return nil after a regular shutdown.
func (s *serverGroup) run(f func() error) {
	s.running.Go(func() {
		if err := f(); err != nil {
			s.failed <- err
		}
	})
}

func (s *serverGroup) wait() { s.running.Wait() }
