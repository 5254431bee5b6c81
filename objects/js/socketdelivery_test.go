package js

import (
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

func TestResumeHandlesQueuedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startObject(t, Config{}, echoRoom+`export class Thing extends Room {
			async webSocketMessage(ws, message) { await scheduler.wait(200); ws.send(message) }
		}`)
		const path = "/?" + actor.SessionParameter + "=0123456789abcdef0123456789abcdef"
		first := o.Dial(path)
		socket, want := first, []string{"hello"}
		for i := range 12 {
			if i == 10 {
				time.Sleep(450 * time.Millisecond)
				socket = o.Dial(path)
			}
			want = append(want, strconv.Itoa(i))
			if err := socket.Send(strconv.Itoa(i)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(3 * time.Second)
		if got := append(first.Received(), socket.Received()...); !slices.Equal(got, want) {
			t.Errorf("received %q, want %q", got, want)
		}
	})
}

func TestBurstBetweenObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expectResponse(t, startObject(t, Config{}, echoRoom+classWithFetch(`
			const { webSocket: ws } = await this.env.ROOM.getByName("r").fetch("http://r/", { headers: { Upgrade: "websocket" } });
			let next = 0;
			ws.onmessage = ({ data }) => { if (data === String(next)) next++ };
			ws.accept();
			for (let i = 0; i < 3000; i++) ws.send(String(i));
			ws.send("bye");
			const { code } = await new Promise((done) => ws.onclose = done);
			return Response.json([next, code])`), "Room"), "/", "[3000,4000]")
	})
}
