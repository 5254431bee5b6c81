package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"

	"filippo.io/age"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
	"github.com/holdfast-dev/holdfast/internal/backup"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	"github.com/holdfast-dev/holdfast/internal/backup/blob"
	"github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/internal/secrets"
)

const locationHelp = `LOCATION is a directory or s3://BUCKET/PREFIX. For storage other than Amazon S3, append
?endpoint=https://HOST:PORT. Credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY,
the AWS credentials file, or the machine's IAM role. See docs/operations/backup.md.`

func newBackupCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Create, list and verify backups",
		Long: `Create, list and verify backups. For scheduled and continuous backups, start the nodes with
--backup-to. To use a backup, see 'holdfast restore --help'.

` + locationHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return command.Usage(fmt.Errorf("unknown backup command %q", args[0]))
			}
			return cmd.Help()
		},
	}
	cmd.AddCommand(newBackupCreateCommand(s), newBackupListCommand(s), newBackupVerifyCommand(s), newBackupKeygenCommand(s))
	return cmd
}

// oneArgument accepts the single argument that the command's usage line names.
func oneArgument(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return command.Usage(fmt.Errorf("%s requires one argument: %s", cmd.Name(), cmd.Use))
	}
	return nil
}

func newBackupCreateCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create LOCATION",
		Short: "Take a full backup of a running cluster",
		Long: `Take a full backup of a running cluster. Any node accepts this command. The data passes through
this process, so the nodes need no access to LOCATION.

The backup includes every write that was acknowledged before it started. It contains all data and
the secret for object IDs, so encrypt it or restrict access to it. It never expires.

` + locationHelp,
		Example: `  holdfast backup create /mnt/backups
  holdfast backup create s3://backups/holdfast --recipient age1...`,
		Args: oneArgument,
	}
	recipients := cmd.Flags().StringSlice("recipient", nil, "age public key for which to encrypt the backup; may be repeated")
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		to, err := archive.Open(archive.Config{Location: args[0], Recipients: *recipients})
		if err != nil {
			return command.Usage(err)
		}
		defer to.Close()
		if blob.IsDirectory(args[0]) {
			if err := os.MkdirAll(args[0], 0o700); err != nil {
				return err
			}
		}
		bar := newProgressBar(s.Stderr, "Backing up")
		b, err := to.Create(ctx, adminSource{node}, false, bar.update)
		if bar.clear(); err != nil {
			return fmt.Errorf("the backup is not complete: %w", err)
		}
		return node.Printf(b, "Backup %s is complete: %d objects in %d shards, %s.\n", b.ID, b.Objects, b.Shards, formatBytes(b.Bytes))
	})
}

// adminSource reads a cluster through a node's admin API.
type adminSource struct{ node *adminClient }

func (a adminSource) Cluster(ctx context.Context) (info archive.ClusterInfo, err error) {
	err = a.node.Call(ctx, http.MethodPost, backup.ClusterPath, &info)
	return info, err
}

func (a adminSource) Shard(ctx context.Context, cluster string, shard int) (io.ReadCloser, string, error) {
	stream, err := a.node.Stream(ctx, backup.ShardPath+strconv.Itoa(shard)+"?cluster="+url.QueryEscape(cluster), nil, 0)
	return stream, "", err
}

func newBackupListCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list LOCATION",
		Short: "List the backups at a location, and the gaps in continuous backup",
		Long: `List the backups at a location, and the gaps in continuous backup. It needs neither a running
cluster nor an identity.

'holdfast restore --at' accepts any time between a backup's FINISHED and UNTIL.

` + locationHelp,
		Example: `  holdfast backup list s3://backups/holdfast`,
		Args:    oneArgument,
	}
	cluster := cmd.Flags().String("cluster", "", "list only the cluster whose ID starts with this text")
	output := command.AddOutput(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		from, err := archive.Open(archive.Config{Location: args[0]})
		if err != nil {
			return command.Usage(err)
		}
		defer from.Close()
		if err := output.Validate(); err != nil {
			return command.Usage(err)
		}
		catalog, err := from.List(cmd.Context(), *cluster)
		if err != nil {
			return err
		}
		return output.To(s.Stdout).Print(catalog, catalogTable(catalog).Write)
	}
	return cmd
}

// shortClusterID is how many digits of a cluster's ID a table shows.
const shortClusterID = 8

func catalogTable(c *archive.Catalog) (t texttable.Table) {
	t.Add("ID", "CLUSTER", "KIND", "OBJECTS", "SIZE", "FINISHED", "UNTIL")
	for _, b := range c.Backups {
		if b.Finished.IsZero() {
			t.Add(b.ID, b.Cluster[:shortClusterID], b.State, "-", "-", "-", "-")
			continue
		}
		kind, until := "manual", "-"
		if b.Scheduled {
			kind = "scheduled"
		}
		if b.Encrypted {
			kind += ",encrypted"
		}
		if !b.Until.IsZero() {
			until = formatTime(b.Until)
		}
		// The end is rounded up, so that --at accepts it.
		t.Add(b.ID, b.Cluster[:shortClusterID], kind, b.Objects, formatBytes(b.Bytes), formatTime(b.Finished.Add(time.Second-1)), until)
	}
	for _, gap := range c.Gaps {
		t.Add(fmt.Sprintf("Gap: shard %d of cluster %.*s has no log from %s until the first backup after %s.",
			gap.Shard, shortClusterID, gap.Cluster, formatTime(gap.Time), formatTime(gap.Detected)))
	}
	return t
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// pointFlags select a state in an archive.
type pointFlags struct {
	prefix                            string // of the flags' names
	cluster, backup, at, identityFile string
}

func (f *pointFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.at, f.prefix+"at", "", "time of the state to restore, such as 2026-03-01T14:30:00Z (default: the newest data)")
	flags.StringVar(&f.backup, f.prefix+"backup", "", "ID of a full backup to restore as it is, without the writes that followed it")
	flags.StringVar(&f.cluster, f.prefix+"cluster", "", "start of the ID of the cluster to restore, if the location has backups of several")
	flags.StringVar(&f.identityFile, f.prefix+"identity-file", "", "file containing the age private key that decrypts the backup")
}

// config validates the flags and reads the identity file.
func (f *pointFlags) config(location string) (*holdfast.RestoreConfig, error) {
	cfg := &holdfast.RestoreConfig{Location: location, Cluster: f.cluster, Backup: f.backup}
	if f.at != "" {
		var err error
		if cfg.At, err = time.Parse(time.RFC3339Nano, f.at); err != nil {
			return nil, command.Usage(fmt.Errorf("--%sat is %q: want a time with a zone, such as 2026-03-01T14:30:00Z", f.prefix, f.at))
		}
	}
	if f.identityFile != "" {
		identities, err := command.ReadSecret(f.identityFile)
		if err != nil {
			return nil, fmt.Errorf("--%sidentity-file: %w", f.prefix, err)
		}
		cfg.Identities = string(identities)
	}
	return cfg, nil
}

// open returns the archive at a location, which the caller must close, and the selection.
func (f *pointFlags) open(flags *pflag.FlagSet, location string) (*archive.Archive, archive.Selection, error) {
	// An empty value usually comes from an unset shell variable, and would select the newest data.
	for _, name := range []string{"at", "backup", "cluster"} {
		if flag := flags.Lookup(f.prefix + name); flag.Changed && flag.Value.String() == "" {
			return nil, archive.Selection{}, command.Usage(fmt.Errorf("--%s is empty: give it a value or leave it out", flag.Name))
		}
	}
	cfg, err := f.config(location)
	if err != nil {
		return nil, archive.Selection{}, err
	}
	from, err := archive.Open(archive.Config{Location: location, Identities: cfg.Identities})
	if err != nil {
		return nil, archive.Selection{}, command.Usage(err)
	}
	return from, archive.Selection{Cluster: cfg.Cluster, Backup: cfg.Backup, At: cfg.At}, nil
}

func newBackupVerifyCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify LOCATION",
		Short: "Check that a backup can be restored",
		Long: `Read and check every file that 'holdfast restore' needs with the same flags. It needs no running
cluster. For an encrypted backup without --identity-file, it checks only that the files are present
and have the right checksums.

An intact backup can be old. With --max-age, the command fails unless a restore would have every
write that is older than that.

` + locationHelp,
		Example: `  holdfast backup verify /mnt/backups --max-age 5m
  holdfast backup verify s3://backups/holdfast --identity-file backup.key --at 2026-03-01T14:30:00Z`,
		Args: oneArgument,
	}
	var flags pointFlags
	flags.add(cmd.Flags())
	maxAge := cmd.Flags().Duration("max-age", 0, "fail if a restore would lack writes that are older than this (default: no limit)")
	output := command.AddOutput(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := output.Validate(); err != nil {
			return command.Usage(err)
		}
		if cmd.Flags().Changed("max-age") && *maxAge <= 0 {
			return command.Usage(fmt.Errorf("--max-age is %v: want a positive duration, such as 5m", *maxAge))
		}
		from, selection, err := flags.open(cmd.Flags(), args[0])
		if err != nil {
			return err
		}
		defer from.Close()
		var result struct {
			*archive.Point

			Decoded bool             `json:"decoded"` // false if only the checksums were checked
			Keys    []secrets.Needed `json:"keys,omitempty"`
		}
		if result.Point, err = from.Resolve(cmd.Context(), selection); err != nil {
			return err
		}
		if *maxAge > 0 && (result.Misdated || time.Since(result.Complete) > *maxAge) {
			return fmt.Errorf("backup %s is older than %v: a restore would have %s", result.Backup.ID, *maxAge, result.Describe())
		}
		bar := newProgressBar(s.Stderr, "Verifying")
		result.Decoded, err = from.Verify(cmd.Context(), result.Point, bar.update)
		if bar.clear(); err != nil {
			return err
		}
		note := "Only checksums were checked. To check that your key decrypts it, add --identity-file.\n"
		if result.Decoded {
			if result.Keys, err = neededKeys(cmd.Context(), from, result.Point); err != nil {
				return err
			}
			note = ""
			for _, needed := range result.Keys {
				note += fmt.Sprintf("To be restored, %s.\n", needed)
			}
		}
		return output.To(s.Stdout).Printf(result, "Backup %s is intact, with %s.\n%s", result.Backup.ID, result.Describe(), note)
	}
	return cmd
}

// neededKeys reads the seeds as a restore does, and returns the keys of the projects that have secrets.
func neededKeys(ctx context.Context, from *archive.Archive, point *archive.Point) ([]secrets.Needed, error) {
	seed, err := node.RestoreConfig{SkipSecrets: true}.Seed(ctx, from, point)
	if err != nil {
		return nil, err
	}
	return secrets.Rekey(&seed, secrets.Keys{})
}

func newBackupKeygenCommand(s IOStreams) *cobra.Command {
	return &cobra.Command{
		Use:   "keygen FILE",
		Short: "Create a key pair for encrypted backups",
		Long: `Write a new age private key to FILE, which must not exist, and print its public key. Backups need
only the public key. Without the private key they cannot be restored, so keep it outside the cluster.`,
		Example: `  holdfast backup keygen backup.key > backup.pub`,
		Args:    oneArgument,
		RunE: func(_ *cobra.Command, args []string) error {
			identity, err := age.GenerateX25519Identity()
			if err != nil {
				return err
			}
			file, err := os.OpenFile(args[0], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(file, "# public key: %s\n%s\n", identity.Recipient(), identity)
			if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
				return err
			}
			_, err = fmt.Fprintln(s.Stdout, identity.Recipient())
			return err
		},
	}
}
