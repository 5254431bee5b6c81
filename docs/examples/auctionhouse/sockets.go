package auctionhouse

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/holdfast-dev/holdfast/actor"
)

// ServeHTTP handles every request that does not match a typed method.
func (a *Auction) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/watch" {
		http.NotFound(w, r)
		return
	}
	name := r.URL.Query().Get("name")
	if _, err := a.state.AcceptSocket(w, r, actor.SocketOptions{Attachment: []byte(name)}); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

// broadcast sends a bid to all sockets.
func (a *Auction) broadcast(ctx context.Context, bid Bid) error {
	text, err := json.Marshal(bid)
	if err != nil {
		return err
	}
	return a.state.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: text}, actor.BroadcastOptions{})
}

// SocketMessage treats each message as the amount of a bid.
func (a *Auction) SocketMessage(ctx context.Context, socket actor.Socket, message actor.Message) error {
	name, err := socket.Attachment(ctx)
	if err != nil {
		return err
	}
	amount, err := strconv.Atoi(string(message.Data))
	if err != nil {
		return socket.SendText(ctx, "Send a number.")
	}
	if _, err := a.Bid(ctx, Bid{Bidder: string(name), Amount: amount}); err != nil {
		return socket.SendText(ctx, err.Error())
	}
	return nil
}
