package cmd

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

// maxProblemsShown bounds the databases that a check names; it counts all.
const maxProblemsShown = 1000

// sqlCheck is what a check of a node's databases has found. Its JSON form is stable.
type sqlCheck struct {
	Databases int               `json:"databases"`
	Bytes     int64             `json:"bytes"`
	SHA256    string            `json:"sha256"` // over all of them
	Failed    int               `json:"failed"`
	Problems  []inspect.Checked `json:"problems"`
}

func newSQLCheckCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Run PRAGMA integrity_check on every database of a node",
		Long: `Run PRAGMA integrity_check on this node's copy of every database, whether it owns the
object or not, one after the other while the node serves. The exit code is 1 if one fails.

Nodes that hold the same shards print the same checksum when nobody writes.`,
		Example: `  holdfast sql check --admin 127.0.0.1:8181`,
		Args:    command.NoArgs,
	}
	return operatorCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		found, all := sqlCheck{Problems: []inspect.Checked{}}, sha256.New()
		err := node.CheckDatabases(ctx, func(c inspect.Checked) {
			found.Databases++
			found.Bytes += c.Bytes
			all.Write([]byte(c.ID + c.SHA256))
			if c.Problem == "" {
				return
			}
			if found.Failed++; found.Failed <= maxProblemsShown {
				found.Problems = append(found.Problems, c)
			}
		})
		if err != nil {
			return err
		}
		found.SHA256 = hex.EncodeToString(all.Sum(nil))
		if err := node.Print(found, found.table().Write); err != nil || found.Failed == 0 {
			return err
		}
		return fmt.Errorf("%d of %d databases failed the check; see 'Damage' in docs/sql.md", found.Failed, found.Databases)
	})
}

func (c sqlCheck) table() (t texttable.Table) {
	if c.Failed > 0 {
		t.Add("CLASS", "NAME", "ID", "SHARD", "PROBLEM")
	}
	for _, p := range c.Problems {
		t.Add(p.Class, printable(p.Name), p.ID, p.Shard, printable(p.Problem))
	}
	t.Add(fmt.Sprintf("Databases: %d, bytes: %d, failed: %d, checksum: %s", c.Databases, c.Bytes, c.Failed, c.SHA256))
	return t
}
