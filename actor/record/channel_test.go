package record

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
)

// roundTrip checks that whatever decode accepts survives another encoding.
func roundTrip[T any](t *testing.T, data []byte, decode func([]byte) (T, error), encode func(*T, []byte) []byte) {
	t.Helper()
	first, err := decode(data)
	if err != nil {
		return
	}
	if second, err := decode(encode(&first, nil)); err != nil || !reflect.DeepEqual(first, second) {
		t.Errorf("%+v comes back as %+v, %v", first, second, err)
	}
}

func FuzzChannelData(f *testing.F) {
	m := actor.Message{Kind: actor.Text, Data: []byte("hello")}
	last := actor.Position{Epoch: 1 << 52, Offset: 7}
	f.Add((&ChannelUpdate{Kind: UpdatePublication, Last: last, First: 3, Message: m}).Append(nil))
	f.Add((&ChannelUpdate{Kind: UpdateSnapshot, Last: last, First: 6, History: []actor.Message{m, m}, Members: []string{"a"}}).Append(nil))
	f.Add((&PresenceReport{Channel: "c", Sequence: 1, Presence: actor.Presence{Count: 2, Members: []actor.Member{{ID: "a"}}}}).Append(nil))
	f.Add((&ChannelHead{Last: last, History: 2, Bytes: 10}).Append(nil))
	f.Add(AppendSubscriptions(nil, Subscription{ID: 1, Channel: "c", SubscribeOptions: actor.SubscribeOptions{After: last, Presence: m.Data}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		roundTrip(t, data, DecodeChannelUpdate, (*ChannelUpdate).Append)
		roundTrip(t, data, DecodePresenceReport, (*PresenceReport).Append)
		roundTrip(t, data, DecodeChannelHead, (*ChannelHead).Append)
		roundTrip(t, data, DecodeSubscriptions, func(all *[]Subscription, dst []byte) []byte { return AppendSubscriptions(dst, *all...) })
	})
}

// ListMembers gives the same result as sorting all members.
func TestListMembers(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, distinct := range []int{1, actor.MaxPresenceMembers, actor.MaxPresenceMembers + 1, 100_000} {
		var got actor.Presence
		for range 10_000 {
			got.Members = append(got.Members, actor.Member{ID: strconv.Itoa(random.IntN(distinct)), Info: []byte{byte(random.IntN(256))}})
		}
		want := actor.Presence{Members: slices.Clone(got.Members)}
		cutMembers(&want)
		if ListMembers(&got); !reflect.DeepEqual(got, want) || got.More != (distinct > actor.MaxPresenceMembers) {
			t.Errorf("of %d distinct members, ListMembers lists %d (more: %t), and differs from a full sort", distinct, len(got.Members), got.More)
		}
	}
}
