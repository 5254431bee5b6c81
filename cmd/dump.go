package cmd

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

func newDumpCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dump CLASS",
		Short: "Print the keys and SQL rows of all objects of a class as JSON Lines",
		Long: `Print one line of JSON for each object of a class, and for each of its keys and SQL rows. No code of
the class runs. Each object is a consistent snapshot, but different objects are read at different times.
The dump continues after a failover, and prints no object twice or in part.`,
		Example: `  holdfast objects dump Wallet | jq -n '[inputs | select(.key == "coins").value] | add'`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return command.Usage(errors.New("objects dump requires CLASS; 'holdfast classes' lists the classes"))
			}
			return nil
		},
	}
	private := cmd.Flags().Bool("include-private", false, "also print the rows of private tables; the node logs this")
	cursor := cmd.Flags().String("cursor", "", "continue a dump that failed and printed this cursor")
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		query := url.Values{"class": {args[0]}, "include-private": {strconv.FormatBool(*private)}, "cursor": {*cursor}}
		for deadline := time.Now(); ; { // a node that cannot be reached at first is not waited for
			before := query.Get("cursor")
			err := dump(ctx, node, query, s.Stdout)
			if query.Get("cursor") != before {
				deadline = time.Now().Add(failoverWait)
			}
			refusal, refused := errors.AsType[*adminclient.ResponseError](err)
			_, unwritable := errors.AsType[*os.PathError](err)
			temporary := !unwritable && (!refused || refusal.Status >= http.StatusTooManyRequests)
			switch {
			case err == nil:
				return nil
			case temporary && time.Now().Before(deadline) && retry.Sleep(ctx, time.Second):
			case query.Get("cursor") == "":
				return err
			default:
				return fmt.Errorf("the dump is incomplete: %w; continue with --cursor=%s", err, query.Get("cursor"))
			}
		}
	})
}

// dump prints whole pages, and updates the cursor in query after each.
func dump(ctx context.Context, node *adminClient, query url.Values, out io.Writer) (err error) {
	body, err := node.Stream(ctx, "/objects/dump?"+query.Encode(), nil, 0)
	if err != nil {
		return err
	}
	defer body.Close()
	var page pageBuffer
	defer page.close()
	for lines := bufio.NewReader(body); ; {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return fmt.Errorf("the connection to %s ended: %w", node.Address, err)
		}
		if !bytes.HasPrefix(line, []byte(`{"type":"`+inspect.LineCursor+`"`)) {
			if err := page.add(line); err != nil {
				return err
			}
			continue
		}
		var end inspect.DumpLine
		if err := errors.Join(json.Unmarshal(line, &end), page.moveTo(out)); err != nil || end.Next == "" {
			return err
		}
		query.Set("cursor", end.Next)
	}
}

// pageBuffer holds a page of a dump: the end in memory, and the rest in a temporary file.
type pageBuffer struct {
	file *os.File
	end  bytes.Buffer
}

const maxPageMemory = 16 << 20

func (p *pageBuffer) add(line []byte) (err error) {
	if p.end.Write(line); p.end.Len() < maxPageMemory {
		return nil
	}
	if p.file == nil {
		if p.file, err = os.CreateTemp("", "holdfast-dump-"); err != nil {
			return fmt.Errorf("store a large object; set TMPDIR to a writable directory: %w", err)
		}
		_ = os.Remove(p.file.Name()) // it stays until it is closed
	}
	_, err = p.end.WriteTo(p.file)
	return err
}

func (p *pageBuffer) moveTo(out io.Writer) error {
	defer p.close()
	if p.file != nil {
		if _, err := io.Copy(out, io.NewSectionReader(p.file, 0, 1<<62)); err != nil {
			return err
		}
	}
	_, err := p.end.WriteTo(out)
	return err
}

func (p *pageBuffer) close() {
	if p.file != nil {
		_ = p.file.Close() // its content is no longer needed
		p.file = nil
	}
}
