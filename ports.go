package holdfast

import (
	"context"
	"errors"
	"net"
	"syscall"
)

// ports are what a node listens on; nil: it does not. The servers close them.
type ports struct {
	clients, operators, internal net.Listener
}

// listen opens the ports, or takes those that were handed in. After an error none is open.
func listen(ctx context.Context, cfg *settings) (ports, error) {
	p := ports{cfg.Platform.HTTPListener, cfg.Platform.AdminListener, cfg.Platform.PeerListener}
	open := func(l *net.Listener, field, address string) error {
		if *l != nil || address == "" {
			return nil
		}
		var config net.ListenConfig
		opened, err := config.Listen(ctx, "tcp", address)
		if err != nil {
			return cannotListen(field, err)
		}
		*l = opened
		return nil
	}
	err := open(&p.clients, "HTTPAddr", cfg.HTTPAddr)
	if err == nil {
		err = open(&p.operators, "AdminAddr", cfg.AdminAddr)
	}
	if err == nil && cfg.Cluster != nil {
		err = open(&p.internal, "Cluster.PeerAddr", cfg.Cluster.PeerAddr)
	}
	if err != nil {
		return ports{}, errors.Join(err, p.close())
	}
	return p, nil
}

func cannotListen(field string, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return wrong(field, "cannot be listened on: %w; end the program that has the port, or give another one", err)
	}
	return wrong(field, "cannot be listened on: %w", err)
}

func (p ports) close() error {
	var errs []error
	for _, l := range []net.Listener{p.clients, p.operators, p.internal} {
		if l != nil {
			errs = append(errs, l.Close())
		}
	}
	return errors.Join(errs...)
}

// close closes the listeners that were handed in.
func (p *Platform) close() error {
	return ports{p.HTTPListener, p.AdminListener, p.PeerListener}.close()
}

func (p *Platform) fatal(err error) {
	if p.Fatal != nil {
		p.Fatal(err)
	}
	panic(err)
}

// HTTPAddr returns where clients are served; nil: nowhere but by Handler.
func (n *Node) HTTPAddr() net.Addr { return addressOf(n.servers.ports.clients) }

// AdminAddr returns where operators are served; nil: nowhere.
func (n *Node) AdminAddr() net.Addr { return addressOf(n.servers.ports.operators) }

func addressOf(l net.Listener) net.Addr {
	if l == nil {
		return nil
	}
	return l.Addr()
}
