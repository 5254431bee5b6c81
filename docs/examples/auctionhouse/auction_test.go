package auctionhouse

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/actor/actortest"
)

func TestBidBySocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		auction := actortest.NewObject(t, Classes("")["Auction"], nil)
		ada, grace := auction.Dial("/watch?name=ada"), auction.Dial("/watch?name=grace")
		for _, text := range []string{"much", "7", "7"} {
			if err := ada.Send(text); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		want := `["Send a number." "{\"bidder\":\"ada\",\"amount\":7}" "too_late_or_too_low: The best bid is 7."]`
		if got := fmt.Sprintf("%q", ada.Received()); got != want {
			t.Errorf("ada received %s, want %s", got, want)
		}
		if got := fmt.Sprint(grace.Received()); got != `[{"bidder":"ada","amount":7}]` {
			t.Errorf("grace received %s", got)
		}
		if _, bids, err := auction.Call("POST", "/bids", "10"); bids != `[{"bidder":"ada","amount":7}]`+"\n" || err != nil {
			t.Errorf("bids = %s, %v", bids, err)
		}
	})
}

func TestWalletPaysAllOrNothing(t *testing.T) {
	wallet := actortest.NewObject(t, Classes("")["Wallet"], nil)
	if _, _, err := wallet.Call("POST", "/deposit", "10"); err != nil {
		t.Fatal(err)
	}
	for _, call := range []struct {
		bills string
		want  int
	}{
		{`[{"id":"vase","amount":4}]`, http.StatusOK},
		{`[{"id":"lamp","amount":5},{"id":"sofa","amount":5}]`, http.StatusPaymentRequired},
	} {
		if status, response, err := wallet.CallAsObject("POST", "/pay", call.bills); status != call.want || err != nil {
			t.Errorf("pay %s = %d %s, %v, want %d", call.bills, status, response, err, call.want)
		}
	}
	if stored := wallet.Stored(); stored["balance"] != "6" || stored["paid/lamp"] != "" {
		t.Errorf("the wallet has %v, want 6, and no lamp", stored)
	}
}

func TestAppraise(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, 30) }))
	defer service.Close()
	auction := actortest.NewObject(t, Classes(service.URL + "/")["Auction"], nil)
	for range 2 {
		if _, response, err := auction.Call("POST", "/appraise", ""); response != "30\n" || err != nil {
			t.Errorf("appraise = %s, %v, want 30", response, err)
		}
	}
	if stored := auction.Stored(); len(stored) != 1 {
		t.Errorf("the auction has %v, want one bid", stored)
	}
}
