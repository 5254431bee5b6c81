package engine

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		vm := newVM(t, Config{})
		defer vm.Close()
		time.Sleep(time.Hour)
		now := float64(time.Now().UnixMilli())
		for _, source := range []string{"Date.now()", "+new Date", "+new (class extends Date {})", "+new Date(Date())", "+new Date(new Date().toISOString())"} {
			if got := eval(t, vm, source).Float(); got != now {
				t.Errorf("%s = %v, want %v", source, got, now)
			}
		}
		if got := eval(t, vm, "new Date(5).getTime() + Date.length + Date.name + (new Date instanceof Date) + new Date(2020, 1).getFullYear()").Text(); got != "12Datetrue2020" {
			t.Error(got)
		}
	})
}
