package cmd

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	"github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/link"
)

func newRestoreCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore",
		Short: "Restore a new cluster or one object from a backup",
		Long: `Restore a new cluster or one object from a backup. A backup that is damaged, truncated or
encrypted for another key is rejected, and nothing is changed.

` + locationHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return command.Usage(fmt.Errorf("unknown restore command %q: want cluster or object", args[0]))
			}
			return cmd.Help()
		},
	}
	cmd.AddCommand(newRestoreClusterCommand(s), newRestoreObjectCommand(s))
	return cmd
}

func newRestoreClusterCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cluster LOCATION --data DIRECTORY --name NODE",
		Short: "Create the first node of a new cluster from a backup",
		Long: `Create the data directory of a new cluster's first node from a backup. Start that node, then start
any number of empty nodes with --join and without --bootstrap-expect. To restore while the nodes
start instead, give all of them --restore-from.

The new cluster may have any number of shards. Its objects keep their IDs. It has a new cluster ID,
so nodes of the old cluster cannot join it. It gets the newest revocations at LOCATION, whatever
time is restored. If JavaScript projects have secrets, give the new cluster's key with
--cluster-key-file, and also --old-key-file if the key was another one at the restored time.

` + locationHelp,
		Example: `  holdfast restore cluster /mnt/backups --data /var/lib/holdfast --name n1
  holdfast restore cluster s3://backups/holdfast --data n1 --name n1 --shards 128 --at 2026-03-01T14:30:00Z`,
		Args: oneArgument,
	}
	cmd.Flags().SortFlags = false
	dir := cmd.Flags().String("data", "", "data directory to create; it must be missing or empty")
	name := cmd.Flags().String("name", "", "name of the node")
	shards := cmd.Flags().Int("shards", 0, "number of shards of the new cluster, a power of two (default: the most that the backup has)")
	var flags pointFlags
	flags.add(cmd.Flags())
	keyFile := cmd.Flags().String("cluster-key-file", "",
		"file with the new cluster's key, or its --secrets-key-file; needed if projects have secrets")
	var keys secretsFlags
	keys.add(cmd.Flags())
	output := command.AddOutput(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		valid := holdfast.Config{Name: *name, Shards: *shards, Classes: map[string]actor.Class{}}.Validate()
		if *dir == "" || *name == "" {
			valid = errors.New("restore cluster requires --data and --name")
		}
		if err := errors.Join(withFlagNames(valid), output.Validate()); err != nil {
			return command.Usage(err)
		}
		var options holdfast.RestoreConfig
		var err error
		options.Key, err = readKey("cluster-key-file", *keyFile)
		if err := errors.Join(err, keys.apply(&options)); err != nil {
			return command.Usage(err)
		}
		from, selection, err := flags.open(cmd.Flags(), args[0])
		if err != nil {
			return err
		}
		defer from.Close()
		point, err := from.Resolve(cmd.Context(), selection)
		if err != nil {
			return err
		}
		if *shards == 0 {
			*shards = point.Shards()
		}
		restored, err := node.RestoreConfig{
			Key: (*link.Credentials)(options.Key), OldKey: (*link.Credentials)(options.OldKey), SkipSecrets: options.SkipSecrets,
		}.Seed(cmd.Context(), from, point)
		if err != nil {
			return notRestored(keys.explain(err))
		}
		bar := newProgressBar(s.Stderr, "Restoring")
		seed := func(ctx context.Context, stateDir string, shards int) (cluster.Seed, error) {
			return restored, from.Restore(ctx, point, store.Config{Dir: stateDir, Fatal: exitOnDiskError(s)}, shards, bar.update)
		}
		err = node.CreateDirectory(cmd.Context(), cluster.Config{
			Dir: *dir, Name: *name, Bootstrap: cluster.BootstrapConfig{Shards: *shards, Seed: seed},
			Fatal: func(err error) { exitOnDiskError(s)(err.Error()) },
		})
		if bar.clear(); err != nil {
			return notRestored(err)
		}
		if warning := point.Warning(); warning != "" {
			cmd.PrintErrf("Warning: %s.\n", warning)
		}
		return output.To(s.Stdout).Printf(point, "Restored backup %s into %s, with %d shards and %s.\n",
			point.Backup.ID, *dir, *shards, point.Describe())
	}
	return cmd
}

// secretsFlags say how a restore gets the secrets of JavaScript projects.
type secretsFlags struct {
	prefix     string // of the flags' names
	oldKeyFile string
	skip       bool
}

func (f *secretsFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.oldKeyFile, f.prefix+"old-key-file", "",
		"file with the key that encrypted the secrets of JavaScript projects at the restored time, if it has changed since")
	flags.BoolVar(&f.skip, f.prefix+"skip-secrets", false, "restore even if no key decrypts the secrets; they must then be set again")
}

func (f *secretsFlags) apply(cfg *holdfast.RestoreConfig) (err error) {
	cfg.SkipSecrets = f.skip
	cfg.OldKey, err = readKey(f.prefix+"old-key-file", f.oldKeyFile)
	return err
}

// explain adds the flags that help to a *node.KeyError.
func (f *secretsFlags) explain(err error) error {
	if _, ok := errors.AsType[*node.KeyError](err); !ok {
		return err
	}
	return fmt.Errorf("%w: give that key with --cluster-key-file, or with --%sold-key-file if the new cluster has another one; "+
		"if it is lost, add --%[2]sskip-secrets", err, f.prefix)
}

// readKey returns nil for an empty path.
func readKey(flag, path string) (key *holdfast.Key, err error) {
	if path == "" {
		return nil, nil //nolint:nilnil // no key
	}
	secret, err := command.ReadSecret(path)
	if err == nil {
		key, err = holdfast.NewKey(secret)
	}
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", flag, err)
	}
	return key, nil
}

// exitOnDiskError returns the handler for a failed write, from which the storage engine cannot recover.
func exitOnDiskError(s IOStreams) func(message string) {
	return func(message string) {
		_, _ = fmt.Fprintf(s.Stderr, "The restore failed: %s. Check the free disk space and delete the unfinished directory.\n", message)
		s.Die()
	}
}

func notRestored(err error) error {
	if errors.Is(err, archive.ErrEncrypted) {
		return fmt.Errorf("nothing was restored: %w; add --identity-file", err)
	}
	return fmt.Errorf("nothing was restored: %w", err)
}

func newRestoreObjectCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "object LOCATION CLASS NAME",
		Short: "Restore one object in a running cluster",
		Long: `Atomically replace the keys, SQL database and alarm of one object with those from a backup. Any node
accepts this command. Other objects keep serving. The object restarts, and its WebSockets are closed. It
keeps its idempotency keys, so a retried request is not applied again.

The object is first rebuilt in the temporary directory (TMPDIR), which needs room for it.

` + locationHelp,
		Example: `  holdfast restore object s3://backups/holdfast Counter clicks --at 2026-03-01T14:30:00Z --replace
  holdfast restore object /mnt/backups ChatRoom --id 3f0c...`,
	}
	id := cmd.Flags().String("id", "", "object ID, instead of NAME")
	replace := cmd.Flags().Bool("replace", false, "overwrite the object's data; without it, only an empty object is restored")
	var flags pointFlags
	flags.add(cmd.Flags())
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if len(args) == 3 && *id == "" || len(args) == 2 && *id != "" {
			return nil
		}
		return command.Usage(errors.New("restore object requires LOCATION, CLASS and either NAME or --id"))
	}
	return adminCommand(s, cmd, func(ctx context.Context, client *adminClient, args []string) error {
		from, selection, err := flags.open(cmd.Flags(), args[0])
		if err != nil {
			return err
		}
		defer from.Close()
		object := addressOf(args[1:], *id)
		var result struct {
			*archive.Point

			Object admin.ObjectLocation `json:"object"`
		}
		if err := client.Call(ctx, http.MethodGet, object.path("/location", "missing", "ok"), &result.Object); err != nil {
			return err
		}
		selection.Object = new(actor.ID)
		if n, err := hex.Decode(selection.Object[:], []byte(result.Object.ID)); err != nil || n != len(selection.Object) {
			return fmt.Errorf("the node returned the invalid object ID %q", result.Object.ID)
		}
		if result.Point, err = resolveForCluster(ctx, client, from, selection); err != nil {
			return err
		}
		err = withExportedObject(ctx, s, from, result.Point, *selection.Object, func(stream io.Reader, size int64) error {
			response, err := client.Stream(ctx, object.path("/import", "replace", *replace), stream, size)
			if err != nil {
				return err
			}
			defer response.Close()
			return json.NewDecoder(response).Decode(new(struct{}))
		})
		if err != nil {
			return err
		}
		return client.Printf(result, "Restored %s %s from backup %s, with %s.\n",
			result.Object.Class, nameOrID(result.Object.ObjectRef), result.Backup.ID, result.Describe())
	})
}

// resolveForCluster is Resolve, but prefers the running cluster's own backups to those of others.
func resolveForCluster(ctx context.Context, client *adminClient, from *archive.Archive, s archive.Selection) (*archive.Point, error) {
	if s.Cluster == "" && s.Backup == "" {
		var status admin.NodeStatus
		if err := client.Call(ctx, http.MethodGet, "/node", &status); err != nil {
			return nil, err
		}
		own, err := from.List(ctx, status.HistoryID)
		if err != nil {
			return nil, err
		}
		if len(own.Backups) > 0 {
			s.Cluster = status.HistoryID
		}
	}
	return from.Resolve(ctx, s)
}

// withExportedObject rebuilds an object in a temporary directory, and calls use with its object stream.
func withExportedObject(ctx context.Context, s IOStreams, from *archive.Archive, point *archive.Point, object actor.ID,
	use func(stream io.Reader, size int64) error,
) (err error) {
	temp, err := os.MkdirTemp("", "holdfast-restore-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp) //nolint:errcheck // the outcome of the restore matters more
	file, err := os.Create(filepath.Join(temp, "object"))
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // it is deleted
	bar := newProgressBar(s.Stderr, "Reading")
	err = from.ExportObject(ctx, point, store.Config{Dir: filepath.Join(temp, "state"), Fatal: exitOnDiskError(s)}, file, bar.update)
	if bar.clear(); errors.Is(err, store.ErrNoObject) {
		err = fmt.Errorf("object %s has no data in backup %s at that time; check its class and name", object, point.Backup.ID)
	}
	if err != nil {
		return notRestored(err)
	}
	size, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	return use(io.NewSectionReader(file, 0, size), size)
}
