package host

import (
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

func TestClosesWaitForTheirObject(t *testing.T) {
	var u undeliveredCloses
	yes, no := func() bool { return true }, func() bool { return false }
	first, second := record.NewSocketID(1, 1), record.NewSocketID(1, 2)
	u.add(actor.ID{1}, first, actor.CloseInfo{Code: 1000}, yes)
	u.add(actor.ID{1}, second, actor.CloseInfo{Code: 1001}, yes)
	u.add(actor.ID{2}, first, actor.CloseInfo{}, no)
	u.add(actor.ID{3}, first, actor.CloseInfo{}, yes)
	if got := u.count(); got != 3 {
		t.Errorf("%d closes are undelivered, want 3: another node owns object 2", got)
	}
	if got := u.take(actor.ID{1}); len(got) != 2 || got[second].Code != 1001 {
		t.Errorf("object 1 got %v, want both closes", got)
	}
	u.forget(func(object actor.ID) bool { return object == actor.ID{3} })
	if got := u.count(); got != 0 {
		t.Errorf("%d closes are left, want none", got)
	}
}
