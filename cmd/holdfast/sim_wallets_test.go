package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/wallets"
)

// walletID returns the ID of a simulation's wallet with the given number.
func (s *simulation) walletID(number int) string {
	id, err := s.walletIDs.Named(fmt.Sprint(number))
	if err != nil {
		panic(err)
	}
	return id.String()
}

// pay makes a wallet pay another with durable calls.
func (c *simClient) pay() {
	from, to, payment := wallets.RandomPayment(c.random)
	payment.To = c.load.sim.walletID(to)
	c.load.mu.Lock()
	c.load.wallets[c.load.sim.walletID(from)] = true
	c.load.mu.Unlock()
	body, _ := json.Marshal(payment)
	_, err := c.send(c.pickGateway(), http.MethodPost, fmt.Sprintf("%s/%d/%s", wallets.ClassName, from, wallets.Pay), string(body))
	c.classify(err)
}

// checkWallets checks that all payments have arrived once and in order.
func (l *simLoad) checkWallets(c *simClient) error {
	s := l.sim
	ledgers, err := wallets.Collect(s.t.Context(), slices.Sorted(maps.Keys(l.wallets)), func(id string) (ledger wallets.Ledger, err error) {
		return ledger, s.Eventually("read a wallet", 5*time.Second, func() error {
			url := fmt.Sprintf("http://%s:80/ids/%s/%s/%s", s.Up()[0], wallets.ClassName, id, wallets.Read)
			data, err := tryHTTP(s.t.Context(), c.http, http.MethodPost, url, "{}")
			return errors.Join(err, json.Unmarshal(data, &ledger))
		})
	})
	if found := ledgers.Check(); err == nil && len(found) > 0 {
		err = fmt.Errorf("wallets: %q", found)
	}
	return err
}

// crashDuringPayments cuts the power of a node while wallets pay each other at a high rate.
func (p *simDriver) crashDuringPayments() error {
	names := []string{"a", "b", "c"}
	if err := p.sim.Form(names...); err != nil {
		return err
	}
	crash := time.Now().Add(p.between(200*time.Millisecond, 400*time.Millisecond))
	pay := func(c *simClient) {
		if time.Now().Before(crash) {
			c.pay()
		}
	}
	p.load = p.sim.startLoad(names, slices.Repeat([]workload{{scenarioThink, scenarioTimeout, pay}}, 8)...)
	time.Sleep(time.Until(crash))
	p.powerOff(p.pick())
	time.Sleep(2 * time.Second)
	return nil
}

// The JavaScript wallets keep their money while nodes crash and are cut off.
func TestJavaScriptWallets(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	b := buildProject(t, "../holdfast-chaos/scriptnode/project")
	withJSCluster(t, func(c *jsCluster) {
		c.Network.Default.Delay = 2 * time.Millisecond
		c.check(c.deploy(b, 0))
		generator, _ := c.Node("a").Internals().Host.IDs(b.Script + "/" + wallets.ClassName)
		ids, client := make([]string, wallets.Count), c.Client()
		for i := range ids {
			id, err := generator.Named(fmt.Sprint(i))
			c.check(err)
			ids[i] = id.String()
		}
		post := func(node, id, method string, in any) ([]byte, error) {
			body, _ := json.Marshal(in)
			url := fmt.Sprintf("http://%s:80/ids/%s/%s/%s", node, wallets.ClassName, id, method)
			return tryHTTP(c.t.Context(), client, http.MethodPost, url, string(body))
		}
		random, paid := rand.New(rand.NewPCG(*simFirst, 0)), make(map[string]bool)
		for _, name := range c.Names() {
			for _, crash := range []bool{true, false} {
				var payments sync.WaitGroup
				for range 60 {
					from, to, payment := wallets.RandomPayment(random)
					payment.To, paid[ids[from]] = ids[to], true
					node := c.Names()[random.IntN(3)]
					payments.Go(func() { _, _ = post(node, ids[from], string(wallets.Pay), payment) })
					time.Sleep(2 * time.Millisecond)
				}
				if crash {
					c.Node(name).Kill()
					time.Sleep(2 * time.Second)
					c.restart(c.Node(name))
				} else {
					c.Partition(name)
					time.Sleep(3 * time.Second)
					c.Heal()
					time.Sleep(3 * time.Second)
				}
				payments.Wait()
			}
		}
		ledgers, err := wallets.Collect(c.t.Context(), slices.Sorted(maps.Keys(paid)), func(id string) (l wallets.Ledger, err error) {
			data, err := post("a", id, string(wallets.Read), struct{}{})
			return l, errors.Join(err, json.Unmarshal(data, &l))
		})
		c.check(err)
		if found := ledgers.Check(); len(found) > 0 || len(ledgers[ids[0]].Received) == 0 {
			t.Errorf("violations: %q; wallet 0: %+v", found, ledgers[ids[0]])
		}
	})
}
