package wallets

import (
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	for want, damage := range map[string]func(a, b *Ledger){
		"":                     func(_, _ *Ledger) {},
		"2 transfers, and 1":   func(_, b *Ledger) { b.Received["a"]-- },
		"2 transfers, and 3":   func(_, b *Ledger) { b.Received["a"]++ },
		"never ran":            func(a, _ *Ledger) { a.Awaited++ },
		"ran twice":            func(a, _ *Ledger) { a.Awaited-- },
		"arrived out of order": func(_, b *Ledger) { b.Problem = "arrived out of order" },
		"add up to 1":          func(a, _ *Ledger) { a.Balance++ },
	} {
		a, b := Ledger{Balance: -7, Sent: map[string]int{"b": 2}}, Ledger{Balance: 7, Received: map[string]int{"a": 2}}
		damage(&a, &b)
		found := Ledgers{"a": a, "b": b}.Check()
		if got := found["a"] + found["b"] + found[""]; !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("Check() = %q, want %q", found, want)
		}
	}
}
