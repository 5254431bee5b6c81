package cmd

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime"

	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/reload"
)

const maxSecretBytes = 64 << 10

// loadAdminToken reads the --admin-token-file. It returns "" if path is empty.
func loadAdminToken(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	content, err := readSecret(path)
	if err != nil {
		return "", fmt.Errorf("--admin-token-file: %w", err)
	}
	token, err := admin.ParseToken(content)
	if err != nil {
		return "", fmt.Errorf("--admin-token-file: %w (create one with: head -c 32 /dev/urandom | base64 > admin.token)", err)
	}
	return token, nil
}

func readSecret(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	secret, err := io.ReadAll(io.LimitReader(f, maxSecretBytes+1))
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	if len(secret) > maxSecretBytes {
		return nil, fmt.Errorf("%s is larger than %d bytes", path, maxSecretBytes)
	}
	return secret, nil
}

// Group permissions are not checked, because Kubernetes mounts Secrets with group access.
const othersRead = 0o004

// checkSecretPermissions warns about world-readable secret files. It rejects world-writable ones,
// which would let any local user impersonate a peer or operator.
func checkSecretPermissions(c *serveConfig, log *slog.Logger) error {
	if runtime.GOOS == "windows" { // no Unix permission bits
		return nil
	}
	for _, file := range []struct{ flag, path string }{
		{"cluster-key-file", c.clusterKeyFile},
		{"admin-token-file", c.adminTokenFile},
		{"admin-tokens-file", c.node.AdminTokensFile},
		{"http-key", c.node.HTTP.TLS.Key},
		{"admin-key", c.node.AdminTLS.Key},
		{"auth-secret-file", c.auth.jwt.SecretFile},
		{"peer-key", c.peerKey},
		{"restore-identity-file", c.restore.identityFile},
	} {
		if file.path == "" {
			continue
		}
		if err := reload.CheckWriters(file.path); err != nil {
			return fmt.Errorf("--%s: %w", file.flag, err)
		}
		if info, err := os.Stat(file.path); err == nil && info.Mode()&othersRead != 0 {
			log.Warn("secret file is world-readable", "flag", file.flag, "file", file.path, "mode", info.Mode().Perm().String())
		}
	}
	return nil
}
