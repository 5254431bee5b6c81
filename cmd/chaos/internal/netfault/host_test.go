//go:build linux

package netfault

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"testing"
	"time"
)

// Processes in separate namespaces can connect, except during a partition.
func TestHosts(t *testing.T) {
	if os.Getenv("WIRE_TEST_LISTEN") != "" {
		acceptForever(t, os.Getenv("WIRE_TEST_LISTEN"))
		return
	}
	if !Isolated() {
		code, err := Isolate() // reruns this test
		if err != nil {
			t.Skipf("namespaces are unavailable: %v", err)
		}
		if code != 0 {
			t.Fatalf("the test in namespaces of its own ends with %d", code)
		}
		return
	}
	client, server := netip.MustParseAddr("198.18.77.1"), netip.MustParseAddr("198.18.77.2")
	n := NewNetwork()
	defer n.Close()
	if err := n.JoinSelf(client); err != nil {
		t.Fatal(err)
	}
	host, err := n.Join(server)
	if err != nil {
		t.Fatal(err)
	}
	defer host.Close()
	address := net.JoinHostPort(server.String(), "80")
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=TestHosts")
	cmd.Env = append(os.Environ(), "WIRE_TEST_LISTEN="+address)
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := host.Start(cmd); err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Fscanln(stdout, new(string)); err != nil {
		t.Fatalf("the server does not listen: %v", err)
	}
	dial := func() error {
		conn, err := net.DialTimeout("tcp", address, time.Second)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	if err := dial(); err != nil {
		t.Errorf("dial = %v, want no error", err)
	}
	n.Set(client, server, Impairment{Cut: true})
	if err := dial(); err == nil {
		t.Error("dial across a partition succeeded")
	}
	n.Set(client, server, Impairment{})
	if err := dial(); err != nil {
		t.Errorf("dial = %v, want no error", err)
	}
	cmd.Process.Kill()
	cmd.Wait()
}

// acceptForever accepts connections until the process is killed.
func acceptForever(t *testing.T, address string) {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Println("listening")
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		conn.Close()
	}
}
