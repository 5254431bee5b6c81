package cmd

import (
	"fmt"
	"log/slog"
	"os"
	"runtime"

	"github.com/holdfast-dev/holdfast/transport/reload"
)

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
