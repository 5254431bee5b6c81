package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gorilla/websocket"
)

const (
	// proxyHost has a non-default port, because the origin check compares ports too.
	proxyHost   = "app.example.com:8443"
	proxyOrigin = "https://" + proxyHost
	// proxyClientIP differs from 127.0.0.1, which nginx connects from.
	proxyClientIP = "127.0.0.9"
)

// TestNginx runs deploy/nginx/holdfast.conf in a real nginx, in front of three real nodes.
func TestNginx(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real processes and needs nginx")
	}
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	bundle := filepath.Join(t.TempDir(), "script.bundle")
	if out, err := exec.Command(program, "build", "testdata/proxyecho", "--output", bundle).CombinedOutput(); err != nil {
		t.Fatalf("holdfast build: %v\n%s", err, out)
	}
	c := startProcesses(t, 3, "--shards", "4", "--script", bundle, "--auth", "none",
		"--public-host", "app.example.com", "--trusted-proxies", "127.0.0.1")
	proxy := startNginx(t, c)

	t.Run("client IP and URL", func(t *testing.T) {
		const url = proxyOrigin + "/a%2Fb?c=d"
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("X-Forwarded-For", "203.0.113.1") // forged
		got, err := tryRequest(proxy.client, request)
		if want := proxyClientIP + " " + url; err != nil || string(got) != want {
			t.Errorf("the Worker saw %q, %v; want %q", got, err, want)
		}
	})

	t.Run("WebSocket broadcast", func(t *testing.T) {
		sender := proxy.handshake(t, proxyHost, proxyOrigin, http.StatusSwitchingProtocols)
		receiver := proxy.handshake(t, proxyHost, proxyOrigin, http.StatusSwitchingProtocols)
		const text = "hello through nginx"
		if err := sender.WriteJSON(map[string]string{"type": "chat", "username": "ada", "text": text}); err != nil {
			t.Fatal(err)
		}
		receiver.SetReadDeadline(time.Now().Add(time.Minute))
		for {
			_, message, err := receiver.ReadMessage()
			if err != nil {
				t.Fatalf("waiting for the broadcast: %v", err)
			}
			if strings.Contains(string(message), text) {
				return
			}
		}
	})

	t.Run("host and origin checks", func(t *testing.T) {
		proxy.handshake(t, "other.example.com", "https://other.example.com", http.StatusMisdirectedRequest)
		proxy.handshake(t, proxyHost, "https://other.example.com", http.StatusForbidden)
		proxy.handshake(t, proxyHost, "http://"+proxyHost, http.StatusForbidden)
	})

	// These are the failures that docs/operations/reverse-proxy.md explains.
	t.Run("Host not forwarded", func(t *testing.T) {
		startNginx(t, c, "proxy_set_header Host $http_host;", "").handshake(t, proxyHost, proxyOrigin, http.StatusMisdirectedRequest)
	})
	t.Run("Host without port", func(t *testing.T) {
		startNginx(t, c, "Host $http_host;", "Host $host;").handshake(t, proxyHost, proxyOrigin, http.StatusForbidden)
	})

	t.Run("node down", func(t *testing.T) {
		c.nodes[0].kill(t)
		proxy := startNginx(t, c) // a new nginx has no pooled connection to the dead node
		for range c.nodes {
			post(t, proxy.client, proxyOrigin+"/worker")
		}
	})
}

// nginxProxy holds clients that always connect to the running nginx, regardless of the host in the URL.
type nginxProxy struct {
	client *http.Client
	dialer *websocket.Dialer
}

// handshake opens a WebSocket to a chat room as a browser would, and checks the response status.
func (p nginxProxy) handshake(t *testing.T, host, origin string, want int) *websocket.Conn {
	t.Helper()
	url := "wss://" + host + "/objects/ChatRoom/lobby"
	socket, response, err := p.dialer.DialContext(t.Context(), url, http.Header{"Origin": {origin}})
	if response == nil {
		t.Fatalf("dial %s: %v", url, err)
	}
	if socket != nil {
		t.Cleanup(func() { socket.Close() })
	}
	if response.StatusCode != want {
		t.Fatalf("handshake with host %s and origin %s: status %d, want %d", host, origin, response.StatusCode, want)
	}
	return socket
}

// nginxMainConfig runs nginx in the foreground and keeps its files below the prefix directory.
const nginxMainConfig = `
daemon off;
pid nginx.pid;
error_log stderr;
events {}
http {
	access_log off;
	client_body_temp_path body;
	proxy_temp_path proxy;
	fastcgi_temp_path fastcgi;
	uwsgi_temp_path uwsgi;
	scgi_temp_path scgi;
	include holdfast.conf;
}`

// startNginx runs nginx in front of c, using deploy/nginx/holdfast.conf with the test's addresses
// and certificate paths. The edits are further replacements, as pairs of old and new text. The test
// fails if nginx is missing, so that CI cannot skip the test unnoticed.
func startNginx(t *testing.T, c *processCluster, edits ...string) nginxProxy {
	t.Helper()
	shipped, err := os.ReadFile("../../deploy/nginx/holdfast.conf")
	if err != nil {
		t.Fatal(err)
	}
	// nginx inherits this socket, so there is no race for the port and no wait for startup.
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	inherited, err := listener.File()
	if err != nil {
		t.Fatal(err)
	}
	defer inherited.Close()

	dir, address := t.TempDir(), listener.Addr().String()
	edits = append(edits, "listen 443", "listen "+address, "/etc/nginx/tls", dir)
	for i, placeholder := range []string{"10.0.0.1:8080", "10.0.0.2:8080", "10.0.0.3:8080"} {
		edits = append(edits, placeholder, strings.TrimPrefix(c.nodes[i].url, "http://"))
	}
	for i := 0; i < len(edits); i += 2 {
		if !strings.Contains(string(shipped), edits[i]) {
			t.Fatalf("holdfast.conf does not contain %q", edits[i])
		}
	}
	cert, key, clientTLS := proxyCertificate(t)
	for name, content := range map[string][]byte{
		"nginx.conf":    []byte(nginxMainConfig),
		"holdfast.conf": []byte(strings.NewReplacer(edits...).Replace(string(shipped))),
		"holdfast.crt":  cert,
		"holdfast.key":  key,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	path, err := exec.LookPath("nginx")
	if err != nil {
		path = "/usr/sbin/nginx" // often in root's PATH only
	}
	nginx := exec.CommandContext(t.Context(), path, "-p", dir, "-c", "nginx.conf")
	nginx.ExtraFiles, nginx.Env, nginx.Stderr = []*os.File{inherited}, []string{"NGINX=3;"}, t.Output()
	nginx.Cancel = func() error { return nginx.Process.Signal(syscall.SIGTERM) } // unlike SIGKILL, also stops nginx's worker process
	if err := nginx.Start(); err != nil {
		t.Fatalf("start nginx: %v; install it with make nginx, or use -short", err)
	}
	t.Cleanup(func() { nginx.Wait() })

	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(proxyClientIP)}}
		return dialer.DialContext(ctx, network, address)
	}
	client := &http.Client{Transport: &http.Transport{DialContext: dial, TLSClientConfig: clientTLS}, Timeout: time.Minute}
	t.Cleanup(client.CloseIdleConnections)
	return nginxProxy{client, &websocket.Dialer{NetDialContext: dial, TLSClientConfig: clientTLS, HandshakeTimeout: time.Minute}}
}

// proxyCertificate returns httptest's certificate and key as PEM, and a configuration that trusts it.
func proxyCertificate(t *testing.T) (cert, key []byte, client *tls.Config) {
	t.Helper()
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	der, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	client = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "example.com"}
	client.RootCAs.AddCert(server.Certificate())
	cert = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	return cert, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), client
}
