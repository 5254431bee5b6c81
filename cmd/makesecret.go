package cmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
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
		Short: "Create a Kubernetes Secret with a cluster key and an admin token",
		Long: `Create a Kubernetes Secret with two random values: cluster.key for --cluster-key-file and
admin.token for --admin-token-file. The values are never printed.

Run this in a pod before the first node starts. The pod's service account needs permission
to create Secrets and to get this one. An existing Secret is never changed; the command
succeeds if it has both values. An unreachable API server is retried for two minutes.`,
		Example: `  holdfast make-secret --name holdfast
  kubectl get secret holdfast -o jsonpath='{.data.admin\.token}' | base64 -d`,
		Args: command.NoArgs,
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	name := flags.String("name", "", "name of the Secret")
	namespace := flags.String("namespace", "", "namespace of the Secret (default: the pod's)")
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
		m := kubeSecretCreator{api: api, name: *name, namespace: *namespace}
		m.namespace = cmp.Or(m.namespace, api.Namespace)
		created, err := m.run(cmd.Context())
		if err != nil {
			return fmt.Errorf("create secret %s/%s: %w", m.namespace, m.name, err)
		}
		if output.JSON() {
			return command.WriteJSON(s.Stdout, makeSecretResult{Namespace: m.namespace, Name: m.name, Created: created})
		}
		text := "already exists; nothing was changed"
		if created {
			text = "was created"
		}
		_, err = fmt.Fprintf(s.Stdout, "Secret %s in namespace %s %s.\n", m.name, m.namespace, text)
		return err
	}
	return cmd
}

// makeSecretResult is the JSON output of the make-secret command.
type makeSecretResult struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Created   bool   `json:"created"` // false if the Secret already existed
}

type kubeSecretCreator struct {
	api             *kube.Client
	name, namespace string
}

// run creates the Secret or validates an existing one. Retrying is safe: if a response is lost, the
// next attempt finds the Secret.
func (m kubeSecretCreator) run(ctx context.Context) (created bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, makeSecretTimeout)
	defer cancel()
	secret := newSecret(m.namespace, m.name)
	err = retry(ctx, makeSecretRetryInterval, kube.IsTransient, func() (err error) {
		created, err = m.try(ctx, secret)
		return err
	})
	return created, err
}

func (m kubeSecretCreator) try(ctx context.Context, secret kube.Secret) (created bool, err error) {
	err = m.api.CreateSecret(ctx, secret)
	if cause, ok := errors.AsType[*kube.Error](err); ok && cause.Status == http.StatusConflict {
		return false, m.validateExisting(ctx)
	}
	return err == nil, err
}

// validateExisting checks that the existing Secret has a cluster key and an admin token. It skips
// the check if the service account may not read the Secret.
func (m kubeSecretCreator) validateExisting(ctx context.Context) error {
	secret, err := m.api.Secret(ctx, m.namespace, m.name)
	if cause, ok := errors.AsType[*kube.Error](err); ok && cause.Status == http.StatusForbidden {
		return nil
	}
	if err != nil {
		return err
	}
	var missing []string
	if len(secret.Data[secretClusterKey]) < link.MinClusterKeyBytes {
		missing = append(missing, fmt.Sprintf("a %s of at least %d bytes", secretClusterKey, link.MinClusterKeyBytes))
	}
	if _, err := admin.ParseToken(secret.Data[secretAdminToken]); err != nil {
		missing = append(missing, fmt.Sprintf("an %s of at least %d printable characters", secretAdminToken, admin.MinTokenBytes))
	}
	if len(missing) > 0 {
		return fmt.Errorf("the existing Secret lacks %s; add the missing values or choose another name", strings.Join(missing, " and "))
	}
	return nil
}

// newSecret returns a Secret with a random cluster key and admin token, each 32 bytes in base64.
func newSecret(namespace, name string) kube.Secret {
	random := func() []byte {
		var b [secretBytes]byte
		rand.Read(b[:]) // never returns an error
		return slices.Concat(base64.StdEncoding.AppendEncode(nil, b[:]), []byte("\n"))
	}
	return kube.Secret{
		APIVersion: "v1", Kind: "Secret", Type: "Opaque",
		Metadata: kube.Metadata{Name: name, Namespace: namespace, Labels: map[string]string{"app.kubernetes.io/name": "holdfast"}},
		Data:     map[string][]byte{secretClusterKey: random(), secretAdminToken: random()},
	}
}
