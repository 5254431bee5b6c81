package backup_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	"github.com/holdfast-dev/holdfast/internal/wallets"
)

func withWallets(configure func(*holdfast.Config)) func(*holdfast.Config) {
	return func(cfg *holdfast.Config) {
		cfg.Classes[wallets.ClassName] = wallets.Class()
		configure(cfg)
	}
}

// Durable calls take effect exactly once after a restore that interrupts them, in another number of shards.
func TestRestoreKeepsDurableCalls(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		t.Helper()
		c := startCluster(t, "abc", 4, withWallets(continuously(location)))
		time.Sleep(2 * rpo)
		c.Network.Default.Delay = 20 * time.Millisecond // so that many calls are between their commits at any time
		ctx, stop := context.WithCancel(t.Context())
		var payers sync.WaitGroup
		paid, random, node := make(map[string]bool), rand.New(rand.NewPCG(1, 1)), c.Node("a").Running()
		var moments []time.Time
		for i := range 700 {
			from, to, payment := wallets.RandomPayment(random)
			sender := node.Object(wallets.ClassName, fmt.Sprint(from))
			payment.To, paid[sender.ID().String()] = node.Object(wallets.ClassName, fmt.Sprint(to)).ID().String(), true
			payers.Go(func() { _, _ = wallets.Pay.Call(ctx, sender, payment) })
			if time.Sleep(40 * time.Millisecond); i == 100 {
				c.Node("b").Kill()
			}
			if i == 90 || i == 130 || i == 300 {
				moments = append(moments, time.Now())
			}
		}
		c.Node("c").Kill() // the logs of the shards end at different times
		stop()
		payers.Wait()
		c.Close()

		for _, at := range append(moments, time.Time{}) {
			point, err := openArchive(t, location).Resolve(t.Context(), archive.Selection{At: at})
			if err != nil || point.Warning() != "" {
				t.Fatalf("the point at %v is %+v, %v, want a consistent one", at, point, err)
			}
			z := startCluster(t, "z", 2, withWallets(restoring(holdfast.RestoreConfig{Location: location, At: at})))
			ledgers, err := wallets.Collect(t.Context(), slices.Sorted(maps.Keys(paid)), func(id string) (wallets.Ledger, error) {
				return wallets.Read.Call(t.Context(), z.Node("z").Running().ObjectByID(wallets.ClassName, id), struct{}{})
			})
			z.Close()
			payments := 0
			for _, l := range ledgers {
				payments += l.Payments
			}
			if found := ledgers.Check(); err != nil || len(found) > 0 || payments < 50 {
				t.Errorf("after a restore at %v, with %d payments: %v, %q", at, payments, err, found)
			}
		}
		point, err := openArchive(t, location).Resolve(t.Context(), archive.Selection{Backup: list(t, location).Backups[0].ID})
		if err != nil || point.Warning() == "" {
			t.Errorf("a lone full backup is %+v, %v, want a warning", point, err)
		}
	})
}
