package node

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/transport/reload"
)

// sharedSettings returns the settings that must be the same on all nodes. They are named after their
// flags, and reloaded files as in the log. A disabled feature has only the setting that enables it.
func (n *nodeBuilder) sharedSettings() map[string]string {
	cfg := n.cfg
	values := map[string]any{
		"backup-to": "", "auth": "", "admin-token-file": cfg.AdminToken, "admin-tokens-file": cfg.AdminTokensFile != "",
		"origin": sorted(cfg.HTTP.Origins), "trusted-proxies": sorted(cfg.HTTP.TrustedProxies),
		"trusted-backends": sorted(cfg.HTTP.TrustedBackends), "trusted-headers": sorted(cfg.HTTP.TrustedHeaders),
		"idempotency-ttl": cfg.Host.KeyTTL, "max-object-bytes": cfg.Host.StorageBytes,
		"max-body-bytes": cfg.HTTP.BodyBytes, "max-message-bytes": cfg.Gateway.MessageBytes,
	}
	if c := cfg.Cluster.Network; c != nil {
		values["grace-period"], values["verify-interval"] = c.GracePeriod, c.VerifyInterval
		values["no-shard-balancing"] = c.IgnoreLoad
	}
	if b := cfg.Backup; b != nil {
		maps.Copy(values, map[string]any{
			"backup-to": b.Location, "backup-recipient": sorted(b.Recipients),
			"backup-interval": b.Interval, "backup-retention": b.Retention, "backup-rpo": max(b.RPO, 0),
		})
	}
	var files []reload.Source
	if n.auth != nil {
		files = slices.Clone(n.auth.Files())
		maps.Copy(values, cfg.Auth.SharedSettings())
	}
	if n.files.adminTokens != nil {
		files = append(files, n.files.adminTokens)
	}
	settings := make(map[string]string)
	maps.Copy(settings, cfg.SharedSettings)
	for name, value := range values {
		settings[name] = fmt.Sprint(value)
	}
	for _, file := range files {
		settings[file.Name()] = file.Content()
	}
	return settings
}

func sorted(values []string) []string { return slices.Sorted(slices.Values(values)) }
