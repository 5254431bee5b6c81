package node

import (
	"errors"
	"net"
	"testing"
)

func TestServerGroupReportsFailure(t *testing.T) {
	s := newServerGroup(listeners{})
	s.serve(nil, func(net.Listener) error { return errors.New("it ran without a port") })
	broken := errors.New("the port is gone")
	s.run(func() error { return broken })
	s.run(func() error { return nil })
	s.wait()
	if err := <-s.failed; !errors.Is(err, broken) {
		t.Errorf("failed gets %v, want %v", err, broken)
	}
	select {
	case err := <-s.failed:
		t.Errorf("failed gets %v, too", err)
	default:
	}
}
