package link

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/transport/reload"
)

// reloadingLink is a link on an in-memory network that watches its credential files.
type reloadingLink struct {
	link   *Connector
	key    *Credentials
	volume *secretVolume
	log    lockedBuffer
}

func newReloadingLink(t *testing.T, volume *secretVolume, dial func(context.Context, string) (net.Conn, error)) *reloadingLink {
	t.Helper()
	l := &reloadingLink{volume: volume, key: volume.load(t)}
	l.link = New(l.key, dial, slog.New(slog.NewTextHandler(&l.log, nil)))
	t.Cleanup(func() {
		if err := l.link.Close(); err != nil {
			t.Errorf("Close() = %v", err)
		}
	})
	return l
}

// linkedNodes is a client node and a server node with separate credential files.
type linkedNodes struct {
	server, client *reloadingLink
	shown          chan *x509.Certificate // the client's certificate for each connection
}

func linkNodes(t *testing.T, server, client *secretVolume) *linkedNodes {
	t.Helper()
	listener, dial := pipes()
	n := &linkedNodes{shown: make(chan *x509.Certificate, 1)}
	n.server = newReloadingLink(t, server, nil)
	n.client = newReloadingLink(t, client, func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) })
	n.server.link.Handle(ProtocolRaft, func(c net.Conn) {
		defer c.Close()
		n.shown <- c.(*tls.Conn).ConnectionState().PeerCertificates[0]
		io.Copy(c, c)
	})
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	t.Cleanup(func() { listener.Close() })
	wg.Go(func() {
		if err := n.server.link.Serve(listener); err != nil {
			t.Errorf("Serve() = %v", err)
		}
	})
	return n
}

// connect dials the server and returns the serial numbers of both nodes' certificates.
func (n *linkedNodes) connect(t *testing.T) (conn net.Conn, server, client int64, err error) {
	t.Helper()
	conn, err = n.client.link.Dial(t.Context(), "server", ProtocolRaft)
	if err != nil {
		return nil, 0, 0, err
	}
	return conn, conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.Int64(), (<-n.shown).SerialNumber.Int64(), nil
}

func (n *linkedNodes) wantConnect(t *testing.T, server, client int64) {
	t.Helper()
	conn, gotServer, gotClient, err := n.connect(t)
	if err != nil || gotServer != server || gotClient != client {
		t.Errorf("connect() = certificates %d and %d, %v, want %d and %d", gotServer, gotClient, err, server, client)
		return
	}
	conn.Close()
}

func ping(conn net.Conn) error {
	if _, err := conn.Write([]byte("ping")); err != nil {
		return err
	}
	got := make([]byte, 4)
	if _, err := io.ReadFull(conn, got); err != nil {
		return err
	}
	if string(got) != "ping" {
		return errors.New("got " + string(got))
	}
	return nil
}

// reloadWait is the longest time until a change takes effect.
const reloadWait = 2*reload.Interval + time.Second

func TestCertificateReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := newAuthority(t, "first"), newAuthority(t, "second")
		issue := func(a *authority, serial int64) (string, string) { return a.issue(t, serial, nil) }
		cert1, key1 := issue(first, 101)
		cert2, key2 := issue(first, 102)
		n := linkNodes(t, newSecretVolume(t, cert1, key1, first.pem), newSecretVolume(t, cert2, key2, first.pem))
		old, server, client, err := n.connect(t)
		if err != nil || server != 101 || client != 102 {
			t.Fatalf("connect() = %d, %d, %v, want 101, 102", server, client, err)
		}
		defer old.Close()

		// Unchanged files are not reloaded.
		time.Sleep(time.Minute)
		n.wantConnect(t, 101, 102)
		if logged := n.server.log.String() + n.client.log.String(); logged != "" {
			t.Errorf("the log contains %q of files that did not change", logged)
		}

		// Renew the certificates shortly before they expire, one node at a time.
		time.Sleep(2*time.Hour - 5*time.Minute)
		cert3, key3 := issue(first, 103)
		n.server.volume.replace(t, cert3, key3, first.pem)
		time.Sleep(reloadWait)
		n.wantConnect(t, 103, 102)
		cert4, key4 := issue(first, 104)
		n.client.volume.replace(t, cert4, key4, first.pem)
		time.Sleep(reloadWait)
		n.wantConnect(t, 103, 104)
		if left := time.Until(n.server.key.Expires()); left < 2*time.Hour-time.Minute {
			t.Errorf("the renewed certificate expires in %v, want about 2 h", left)
		}
		time.Sleep(10 * time.Minute) // the original certificates have expired
		n.wantConnect(t, 103, 104)

		// Rotate the CA: add the new one, reissue the certificates, and remove the old one.
		both := first.pem + "\n# the new one\n" + second.pem
		n.server.volume.replace(t, cert3, key3, both)
		time.Sleep(reloadWait)
		n.wantConnect(t, 103, 104)
		n.client.volume.replace(t, cert4, key4, both)
		time.Sleep(reloadWait)
		n.wantConnect(t, 103, 104)
		cert5, key5 := issue(second, 105)
		n.client.volume.replace(t, cert5, key5, both)
		time.Sleep(reloadWait)
		n.wantConnect(t, 103, 105)
		cert6, key6 := issue(second, 106)
		n.server.volume.replace(t, cert6, key6, second.pem)
		time.Sleep(reloadWait)
		n.wantConnect(t, 106, 105)
		n.client.volume.replace(t, cert5, key5, second.pem)
		time.Sleep(reloadWait)
		n.wantConnect(t, 106, 105)

		// Certificates from the old CA are now rejected.
		cert7, key7 := issue(first, 107)
		untrusted := newSecretVolume(t, cert7, key7, both)
		n.client.link.credentials = untrusted.load(t)
		if conn, _, _, err := n.connect(t); err == nil {
			conn.Close()
			t.Error("a certificate of the old authority is accepted, want an error")
		}

		// The established connection was not affected.
		if err := ping(old); err != nil {
			t.Errorf("the connection from before the renewals: %v", err)
		}
		if logged, want := strings.Count(n.client.log.String(),
			"peer certificate reloaded"), 4; logged != want || strings.Contains(n.client.log.String(), "keeping") {
			t.Errorf("the log reports %d reloads, want %d:\n%s", logged, want, n.client.log.String())
		}
	})
}

// badFilesFixture provides the material for invalid credential files.
type badFilesFixture struct {
	t          *testing.T
	volume     *secretVolume
	own, other *authority // the nodes' CA and an unrelated one
}

func TestInvalidFilesAreIgnored(t *testing.T) {
	for _, tc := range []struct {
		name    string
		corrupt func(s badFilesFixture)
		want    string // expected substring of the log
	}{
		{"a key that does not fit", func(s badFilesFixture) {
			certificate, _ := s.own.issue(s.t, 2, nil)
			_, key := s.own.issue(s.t, 3, nil)
			s.volume.replace(s.t, certificate, key, s.own.pem)
		}, "does not match"},
		{"no certificate", func(s badFilesFixture) {
			_, key := s.own.issue(s.t, 2, nil)
			s.volume.replace(s.t, "", key, s.own.pem)
		}, "failed to find"},
		{"half a certificate", func(s badFilesFixture) {
			certificate, key := s.own.issue(s.t, 2, nil)
			s.volume.replace(s.t, certificate[:len(certificate)/2], key, s.own.pem)
		}, "failed to find"},
		{"no authorities", func(s badFilesFixture) {
			certificate, key := s.own.issue(s.t, 2, nil)
			s.volume.replace(s.t, certificate, key, "none\n")
		}, "no PEM certificate"},
		{"authorities that break off", func(s badFilesFixture) {
			certificate, key := s.own.issue(s.t, 2, nil)
			s.volume.replace(s.t, certificate, key, s.own.pem+s.other.pem[:len(s.other.pem)/2])
		}, "1 of 2 PEM blocks"},
		{"a key among the authorities", func(s badFilesFixture) {
			certificate, key := s.own.issue(s.t, 2, nil)
			s.volume.replace(s.t, certificate, key, s.own.pem+key)
		}, "PRIVATE KEY"},
		{"another authority", func(s badFilesFixture) {
			certificate, key := s.other.issue(s.t, 2, nil)
			s.volume.replace(s.t, certificate, key, s.own.pem)
		}, "unknown authority"},
		{"another host", func(s badFilesFixture) {
			certificate, key := s.own.issue(s.t, 2, func(c *x509.Certificate) { c.DNSNames = []string{"www.example.com"} })
			s.volume.replace(s.t, certificate, key, s.own.pem)
		}, "www.example.com"},
		{"not for clients", func(s badFilesFixture) {
			certificate, key := s.own.issue(s.t, 2, func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[:1] })
			s.volume.replace(s.t, certificate, key, s.own.pem)
		}, "key usage"},
		{"not for servers", func(s badFilesFixture) {
			certificate, key := s.own.issue(s.t, 2, func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[1:] })
			s.volume.replace(s.t, certificate, key, s.own.pem)
		}, "key usage"},
		{"expired", func(s badFilesFixture) {
			certificate, key := s.own.issue(s.t, 2, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Second) })
			s.volume.replace(s.t, certificate, key, s.own.pem)
		}, "expired"},
		{"not valid yet", func(s badFilesFixture) {
			certificate, key := s.own.issue(s.t, 2, func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) })
			s.volume.replace(s.t, certificate, key, s.own.pem)
		}, "not yet valid"},
		{"a file that is gone", func(s badFilesFixture) {
			if err := os.Remove(s.volume.files().Key); err != nil {
				s.t.Fatal(err)
			}
		}, "tls.key"},
		{"a file without an end", func(s badFilesFixture) {
			certificate, key := s.own.issue(s.t, 2, nil)
			s.volume.replace(s.t, certificate, key, strings.Repeat(s.own.pem, reload.MaxFileBytes/len(s.own.pem)+1))
		}, "more than"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { checkInvalidFiles(t, tc.corrupt, tc.want) })
		})
	}
}

func checkInvalidFiles(t *testing.T, corrupt func(badFilesFixture), want string) {
	t.Helper()
	a, other := newAuthority(t, "nodes"), newAuthority(t, "other")
	certificate, key := a.issue(t, 1, nil)
	peer, peerKey := a.issue(t, 9, nil)
	v := newSecretVolume(t, certificate, key, a.pem)
	n := linkNodes(t, newSecretVolume(t, peer, peerKey, a.pem), v)
	expires := n.client.key.Expires()

	corrupt(badFilesFixture{t, v, a, other})
	if _, err := LoadCredentials(v.files()); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("LoadCredentials = %v, want an error with %q", err, want)
	}
	time.Sleep(10 * time.Minute)
	n.wantConnect(t, 9, 1)
	if !n.client.key.ReloadFailed() || n.client.key.Expires() != expires || n.server.key.ReloadFailed() {
		t.Errorf("ReloadFailed() = %v, Expires() = %v, want true and the previous expiry %v",
			n.client.key.ReloadFailed(), n.client.key.Expires(), expires)
	}
	if logged := n.client.log.String(); strings.Count(logged, "\n") != 1 || !strings.Contains(logged,
		"keeping the previous") || !strings.Contains(logged, want) {
		t.Errorf("the log is %q, want one line with %q", logged, want)
	}

	// Repaired files are loaded, and a repeated error is logged again.
	if err := os.RemoveAll(v.files().Key); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("..data/tls.key", v.files().Key); err != nil {
		t.Fatal(err)
	}
	certificate, key = a.issue(t, 4, nil)
	v.replace(t, certificate, key, a.pem)
	time.Sleep(reloadWait)
	n.wantConnect(t, 9, 4)
	if n.client.key.ReloadFailed() {
		t.Error("ReloadFailed() = true of files that are in use")
	}
	corrupt(badFilesFixture{t, v, a, other})
	time.Sleep(reloadWait)
	n.wantConnect(t, 9, 4)
	if logged := strings.Count(n.client.log.String(), "keeping the previous"); logged != 2 {
		t.Errorf("the log reports unusable files %d times, want 2", logged)
	}
}

func TestRollbackClearsReloadFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t, "nodes")
		certificate, key := a.issue(t, 1, nil)
		l := newReloadingLink(t, newSecretVolume(t, certificate, key, a.pem), nil)
		l.volume.replace(t, certificate, "nonsense", a.pem)
		time.Sleep(reloadWait)
		if !l.key.ReloadFailed() {
			t.Error("ReloadFailed() = false, want true")
		}
		l.volume.replace(t, certificate, key, a.pem)
		time.Sleep(reloadWait)
		if l.key.ReloadFailed() {
			t.Error("ReloadFailed() = true after the old files were restored")
		}
	})
}

// A certificate that is not yet valid is loaded once it becomes valid.
func TestLinkWaitsForValidity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t, "nodes")
		certificate, key := a.issue(t, 1, nil)
		l := newReloadingLink(t, newSecretVolume(t, certificate, key, a.pem), nil)
		later, laterKey := a.issue(t, 2, func(c *x509.Certificate) {
			c.NotBefore = time.Now().Add(time.Hour)
			c.NotAfter = time.Now().Add(48 * time.Hour)
		})
		l.volume.replace(t, later, laterKey, a.pem)
		time.Sleep(time.Hour - time.Minute)
		if !l.key.ReloadFailed() || time.Until(l.key.Expires()) > 24*time.Hour {
			t.Errorf("ReloadFailed() = %v, Expires() = %v before it is valid", l.key.ReloadFailed(), l.key.Expires())
		}
		time.Sleep(2 * time.Minute)
		if l.key.ReloadFailed() || time.Until(l.key.Expires()) < 24*time.Hour {
			t.Errorf("ReloadFailed() = %v, Expires() = %v after it is valid", l.key.ReloadFailed(), l.key.Expires())
		}
	})
}

// Files that are still changing are neither loaded nor reported.
func TestPartialWriteIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := newAuthority(t, "first"), newAuthority(t, "second")
		certificate, key := first.issue(t, 1, nil)
		l := newReloadingLink(t, newSecretVolume(t, certificate, key, first.pem), nil)
		expires := l.key.Expires()
		time.Sleep(reload.Interval / 2) // write between polls
		bundle := first.pem + second.pem
		newer, newerKey := first.issue(t, 2, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(48 * time.Hour) })
		for _, part := range []string{"", bundle[:100], first.pem, bundle[:len(first.pem)+100]} {
			l.volume.replace(t, newer, newerKey, part)
			time.Sleep(reload.Interval)
			if l.key.Expires() != expires || l.key.ReloadFailed() || l.log.String() != "" {
				t.Fatalf("with %d bytes of %d: Expires() = %v, ReloadFailed() = %v, log %q, want nothing", len(part), len(bundle),
					l.key.Expires(), l.key.ReloadFailed(), l.log.String())
			}
		}
		l.volume.replace(t, newer, newerKey, bundle)
		time.Sleep(reloadWait)
		if l.key.Expires().Equal(expires) {
			t.Error("the finished files are not taken")
		}
	})
}

// Other services with certificates from the same CA are not peers.
func TestClientCertificateNameIsChecked(t *testing.T) {
	if testing.Short() {
		t.Skip("takes several seconds")
	}
	ca := newAuthority(t, "company")
	certificate, key := ca.issue(t, 1, nil)
	volume := newSecretVolume(t, certificate, key, ca.pem)
	n := linkNodes(t, volume, volume)
	for name, accepted := range map[string]bool{testHost: true, "billing.example.com": false} {
		certificate, key := ca.issue(t, 2, func(c *x509.Certificate) { c.DNSNames = []string{name} })
		shown, err := tls.X509KeyPair([]byte(certificate), []byte(key))
		if err != nil {
			t.Fatal(err)
		}
		raw, err := n.client.link.dial(t.Context(), "server")
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		conn := tls.Client(raw,
			&tls.Config{Certificates: []tls.Certificate{shown}, InsecureSkipVerify: true}) //nolint:gosec // it is the server that is tested
		_, err = conn.Write(append([]byte(magic), prefaceVersion, byte(ProtocolRaft)))
		if err == nil {
			_, err = io.ReadFull(conn, make([]byte, 1))
		}
		if (err == nil) != accepted {
			t.Errorf("a connection with a certificate for %s: %v, want accepted: %t", name, err, accepted)
		}
		if accepted {
			<-n.shown
		}
	}
}
