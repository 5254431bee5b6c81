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
		// The object has closed the socket, or the record is gone. Tell the client to stop sending.
		if !act.lifecycle.ended {
			act.sendFrameLocked(
				ev, conn.Gateway(),
				record.Frame{Kind: record.FrameClose, Socket: conn, Code: closeRestart, Reason: "the object does not know this socket"},
			)
		}
		act.flushAndUnlock()
		return
	}
	if ev.source.number <= socket.number {
		act.mu.Unlock()
		return // a duplicate
	}
	socket.number = ev.source.number
	ev.source.socket = socket
	messenger, ok := unwrapObject(act.object).(actor.SocketMessenger)
	act.mu.Unlock()
	if !ok {
		return
	}
	if err := messenger.SocketMessage(ctx, socket.visible(), message); err != nil && !errors.Is(err, actor.ErrEnded) {
		act.log().Warn("socket message handler failed", "socket", socket.id.String(), "error", err)
	}
}

// handleClose is the body of a close event.
func handleClose(ctx context.Context, ev *event, id actor.SocketID, info actor.CloseInfo, cause error) {
	act := ev.act
	act.mu.Lock()
	socket := act.sockets.byConn[id]
	if socket == nil {
		socket = ev.source.socket
	}
	if socket == nil {
		act.mu.Unlock()
		return // already closed by the object, or resumed on another connection
	}
	if socket.resumedAs != nil {
		socket.finishDrainLocked()
		act.mu.Unlock()
		return
	}
	ev.source.socket = socket
	socket.hideLocked() // recorded with the first effect, so that an interrupted close is redelivered
	object := unwrapObject(act.object)
	act.mu.Unlock()
	if errorer, ok := object.(actor.SocketErrorer); ok && cause != nil {
		if err := errorer.SocketError(ctx, socket, cause); err != nil {
			act.log().Warn("socket error handler failed", "socket", id.String(), "error", err)
		}
	}
	if closer, ok := object.(actor.SocketCloser); ok {
		if err := closer.SocketClose(ctx, socket, info); err != nil {
			act.log().Warn("socket close handler failed", "socket", id.String(), "error", err)
		}
	}
}
