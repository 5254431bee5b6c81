package relay

import (
	"testing"

	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// A session holds back acknowledgements until the object has recorded its close. A closing session
// is not closed again for being behind.
func TestSocketSet(t *testing.T) {
	all := socketSet{}
	for i, s := range []*socketState{
		{session: true, confirmed: 5},
		{session: true, confirmed: 3, disconnected: true, detached: &wire.SocketClosed{}},
		{session: true, confirmed: 1, closing: &wire.SocketClosed{}, disconnected: true},
		{session: true, opening: new(pendingOpen)},
		{},
	} {
		s.id = record.NewSocketID(1, uint64(i))
		all[s.id] = s
	}
	if number, some := all.confirmed(9); number != 1 || !some {
		t.Errorf("confirmed = %d, %t, want 1", number, some)
	}
	if late := all.behind(5); len(late) != 1 || late[0].confirmed != 3 {
		t.Errorf("%d sockets are behind, want the one that has got 3 frames", len(late))
	}
	if accepted, talking := len(all.accepted()), len(all.connected()); accepted != 4 || talking != 2 || !all.needOwner() {
		t.Errorf("%d sockets were accepted and %d talk, want 4 and 2", accepted, talking)
	}
	if _, some := socketSet(nil).confirmed(9); some || socketSet(nil).needOwner() {
		t.Error("an empty set awaits a confirmation")
	}
}
