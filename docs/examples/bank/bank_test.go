package bank

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/cluster/clustertest"
)

func TestRefund(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := actortest.NewNode(t, map[string]actor.Class{"Wallet": WalletClass()})
		ann, bob := node.Object("Wallet", "ann"), node.Object("Wallet", "bob")
		ann.CallAsObject("POST", "/credit", "100")
		bob.CallAsObject("POST", "/credit", "960")
		for range 2 { // bob has no room for the second payment
			ann.Call("POST", "/pay", `{"to":"bob","coins":30}`)
		}
		ann.Call("POST", "/pay", `{"to":"cy","coins":71}`) // more than ann has
		ann.Crash()
		time.Sleep(time.Minute)
		got := ann.Stored()["coins"] + " " + bob.Stored()["coins"] + " " + node.Object("Wallet", "cy").Stored()["coins"]
		if got != "70 990 " || len(ann.Pending())+len(ann.DeadLetters()) > 0 {
			t.Errorf("the balances are %s, with the calls %v and the dead letters %v", got, ann.Pending(), ann.DeadLetters())
		}
	})
}

func TestPaymentSurvivesFailover(t *testing.T) {
	class := actor.ClassOf(func(_ context.Context, s actor.State) (*Wallet, error) { return &Wallet{s}, nil },
		actor.Method("pay", (*Wallet).Pay), actor.Method(credit, (*Wallet).Add), actor.FailureMethod(refund, (*Wallet).Refund))
	clustertest.Run(t, 3, map[string]actor.Class{"Wallet": class}, func(t *testing.T, c *clustertest.Cluster) {
		add := func(name string, coins int) int {
			balance, err := credit.Call(t.Context(), c.Any().Object("Wallet", name), coins)
			if err != nil {
				t.Fatal(err)
			}
			return balance
		}
		add("ann", 100)
		if _, err := actor.Invoke[int](t.Context(), c.Any().Object("Wallet", "ann"), "pay", Payment{"bob", 10}); err != nil {
			t.Fatal(err)
		}
		c.Owner("Wallet", "ann").Kill()
		time.Sleep(10 * time.Second)
		if ann, bob := add("ann", 0), add("bob", 0); ann != 90 || bob != 10 {
			t.Errorf("the balances are %d and %d, want 90 and 10", ann, bob)
		}
	})
}

func TestMirrorRetriesInOrder(t *testing.T) {
	var requests atomic.Int64
	changes := make(chan Change, 2)
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var change Change
		if requests.Add(1) == 1 || json.NewDecoder(r.Body).Decode(&change) != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		changes <- change
	}))
	defer service.Close()
	ann := actortest.NewNode(t, map[string]actor.Class{"Profile": ProfileClass(service.URL)}).Object("Profile", "ann")
	ann.Call("POST", "/rename", `"Ann"`)
	ann.Call("POST", "/disguise", `"Zorro"`)
	for _, want := range []Change{{"ann", "Ann", 1}, {"ann", "Zorro", 2}} {
		if got := <-changes; got != want {
			t.Errorf("the service got %v, want %v", got, want)
		}
	}
	if alarms := ann.Schedules(); len(alarms) != 1 || alarms[0].Name != "disguise" {
		t.Errorf("Schedules() = %v, want the end of the disguise", alarms)
	}
}
