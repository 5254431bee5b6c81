package cmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/kube"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/link"
)

const (
	// makeSecretTimeout allows for an API server that is still starting.
	makeSecretTimeout       = 2 * time.Minute
	makeSecretRetryInterval = time.Second

	secretBytes = 32 // random bytes per value
)

// Keys of the Secret, which become file names in the pods.
const (
	secretClusterKey = "cluster.key"
	secretAdminToken = "admin.token"
)

func newMakeSecretCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "make-secret",
		Short: "Create Kubernetes Secrets with a cluster key and an admin token",
		Long: `Create Kubernetes Secrets with two random values: cluster.key for --cluster-key-file and
admin.token for --admin-token-file. The values are never printed. With --admin-name the token
has its own Secret, and is copied from the first Secret if an earlier run has put it there.

Run this in a pod before the first node starts. The pod's service account needs permission
to create Secrets and to get these. An existing Secret is never changed; the command
succeeds if it has its values. An unreachable API server is retried for two minutes.`,
		Example: `  holdfast make-secret --name holdfast-secret --admin-name holdfast-admin-token
  kubectl get secret holdfast-admin-token -o jsonpath='{.data.admin\.token}' | base64 -d`,
		Args: command.NoArgs,
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	name := flags.String("name", "", "name of the Secret for the cluster key")
	adminName := flags.String("admin-name", "", "name of the Secret for the admin token (default: that of --name)")
	namespace := flags.String("namespace", "", "namespace of the Secrets (default: the pod's)")
	directory := flags.String("service-account", kube.ServiceAccountDir, "directory with the service account's token, ca.crt and namespace")
	output := command.AddOutput(flags)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *name == "" {
			return command.Usage(errors.New("--name is required"))
		}
		if err := output.Validate(); err != nil {
			return command.Usage(err)
		}
		api, err := kube.Open(*directory, s.LookupEnv)
		if err != nil {
			return err
		}
		defer api.HTTP.CloseIdleConnections()
		m := kubeSecretCreator{api: api, name: *name, adminName: *adminName, namespace: cmp.Or(*namespace, api.Namespace)}
		result, err := m.run(cmd.Context())
		if err != nil {
			return err
		}
		if output.JSON() {
			return command.WriteJSON(s.Stdout, result)
		}
		_, err = fmt.Fprint(s.Stdout, result.text())
		return err
	}
	return cmd
}

// makeSecretResult is the JSON output of the make-secret command.
type makeSecretResult struct {
	Namespace string            `json:"namespace"`
	Name      string            `json:"name"`
	Created   bool              `json:"created"`         // false if the Secret already existed
	Admin     *makeSecretResult `json:"admin,omitempty"` // the admin token's own Secret, if any
}

func (r *makeSecretResult) text() string {
	if r == nil {
		return ""
	}
	outcome := "already exists; nothing was changed"
	if r.Created {
		outcome = "was created"
	}
	return fmt.Sprintf("Secret %s in namespace %s %s.\n", r.Name, r.Namespace, outcome) + r.Admin.text()
}

type kubeSecretCreator struct {
	api                        *kube.Client
	name, adminName, namespace string
}

// run creates the Secrets or validates existing ones.
func (m kubeSecretCreator) run(ctx context.Context) (*makeSecretResult, error) {
	ctx, cancel := context.WithTimeout(ctx, makeSecretTimeout)
	defer cancel()
	key, token := randomSecret(), randomSecret()
	if m.adminName == "" || m.adminName == m.name {
		result, _, err := m.ensure(ctx, m.name, map[string][]byte{secretClusterKey: key, secretAdminToken: token})
		return result, err
	}
	result, existing, err := m.ensure(ctx, m.name, map[string][]byte{secretClusterKey: key})
	if err != nil {
		return nil, err
	}
	if !result.Created && existing == nil {
		return nil, fmt.Errorf("secret %s/%s may hold the admin token, but the service account may not get it", m.namespace, m.name)
	}
	if inUse := existing[secretAdminToken]; inUse != nil { // running nodes accept no other token
		token = inUse
	}
	result.Admin, _, err = m.ensure(ctx, m.adminName, map[string][]byte{secretAdminToken: token})
	return result, err
}

// ensure creates a Secret, or checks that the existing one has valid values for the keys of data and
// returns its values. It skips the check if the service account may not read the Secret. Retrying is
// safe: if a response is lost, the next attempt finds the Secret.
func (m kubeSecretCreator) ensure(ctx context.Context, name string, data map[string][]byte) (*makeSecretResult, map[string][]byte, error) {
	secret := kube.Secret{
		APIVersion: "v1", Kind: "Secret", Type: "Opaque", Data: data,
		Metadata: kube.Metadata{Name: name, Namespace: m.namespace, Labels: map[string]string{"app.kubernetes.io/name": "holdfast"}},
	}
	result := &makeSecretResult{Namespace: m.namespace, Name: name}
	var existing kube.Secret
	err := retryTransient(ctx, makeSecretRetryInterval, kube.IsTransient, func() (err error) {
		if err = m.api.CreateSecret(ctx, secret); !kube.HasStatus(err, http.StatusConflict) {
			result.Created = err == nil
			return err
		}
		switch existing, err = m.api.Secret(ctx, m.namespace, name); {
		case kube.HasStatus(err, http.StatusForbidden):
			return nil
		case err != nil:
			return err
		}
		return checkSecretValues(existing.Data, data)
	})
	if err != nil {
		return nil, nil, fmt.Errorf("create secret %s/%s: %w", m.namespace, name, err)
	}
	return result, existing.Data, nil
}

// checkSecretValues checks that existing has a valid value for each key of wanted.
func checkSecretValues(existing, wanted map[string][]byte) error {
	var missing []string
	if wanted[secretClusterKey] != nil && len(existing[secretClusterKey]) < link.MinClusterKeyBytes {
		missing = append(missing, fmt.Sprintf("a %s of at least %d bytes", secretClusterKey, link.MinClusterKeyBytes))
	}
	if _, err := admin.ParseToken(existing[secretAdminToken]); wanted[secretAdminToken] != nil && err != nil {
		missing = append(missing, fmt.Sprintf("an %s of at least %d printable characters", secretAdminToken, admin.MinTokenBytes))
	}
	if len(missing) > 0 {
		return fmt.Errorf("the existing Secret lacks %s; add the missing values or choose another name", strings.Join(missing, " and "))
	}
	return nil
}

// randomSecret returns a line with secretBytes random bytes in base64.
func randomSecret() []byte {
	var b [secretBytes]byte
	rand.Read(b[:]) // never returns an error
	return append(base64.StdEncoding.AppendEncode(nil, b[:]), '\n')
}
