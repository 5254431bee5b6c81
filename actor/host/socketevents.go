package host

import (
	"context"
	"errors"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// handleMessage is the body of a message's event.
func handleMessage(ctx context.Context, ev *event, message actor.Message) {
	act, conn := ev.act, ev.source.conn
	act.mu.Lock()
	socket := act.sockets.byConn[conn]
	if socket == nil || socket.visible().closed {
		// The object closed it at the same moment, and says so again; or its record
		// has vanished, and then a client must not go on talking in vain.
		if !act.life.ended {
			act.frameLocked(
				ev, conn.Gateway(),
				record.Frame{Kind: record.FrameClose, Socket: conn, Code: closeRestart, Reason: "the object does not know this socket"},
			)
		}
		act.pumpAndUnlock()
		return
	}
	if ev.source.number <= socket.number {
		act.mu.Unlock()
		return // sent again after it took effect
	}
	socket.number = ev.source.number
	ev.source.socket = socket
	messenger, ok := made(act.object).(actor.SocketMessenger)
	act.mu.Unlock()
	if !ok {
		return
	}
	if err := messenger.SocketMessage(ctx, socket.visible(), message); err != nil && !errors.Is(err, actor.ErrEnded) {
		act.log().Warn("a socket message handler returned an error", "socket", socket.id.String(), "error", err)
	}
}

// handleClose is the body of the event that tells the end of a connection.
func handleClose(ctx context.Context, ev *event, id actor.SocketID, info actor.CloseInfo, cause error) {
	act := ev.act
	act.mu.Lock()
	socket := act.sockets.byConn[id]
	if socket == nil {
		socket = ev.source.socket
	}
	if socket == nil {
		act.mu.Unlock()
		return // the object closed it at the same moment, or its client is at another connection now
	}
	if socket.resumedAs != nil {
		socket.finishDrainLocked()
		act.mu.Unlock()
		return
	}
	ev.source.socket = socket
	socket.hideLocked() // recorded with the first effect, so that an interrupted close is redelivered
	object := made(act.object)
	act.mu.Unlock()
	if errorer, ok := object.(actor.SocketErrorer); ok && cause != nil {
		if err := errorer.SocketError(ctx, socket, cause); err != nil {
			act.log().Warn("a socket error handler returned an error", "socket", id.String(), "error", err)
		}
	}
	if closer, ok := object.(actor.SocketCloser); ok {
		if err := closer.SocketClose(ctx, socket, info); err != nil {
			act.log().Warn("a socket close handler returned an error", "socket", id.String(), "error", err)
		}
	}
}
