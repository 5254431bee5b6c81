package client_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/client"
)

type Bid struct {
	Bidder string `json:"bidder"`
	Amount int    `json:"amount"`
}

func bid(ctx context.Context) error {
	c, err := client.New(client.Config{Endpoints: []string{"http://10.0.0.1:8080", "http://10.0.0.2:8080"}})
	if err != nil {
		return err
	}
	best, err := actor.Invoke[Bid](ctx, c.Object("Auction", "lot-7"), "bid", Bid{"ann", 120})
	switch {
	case errors.Is(err, actor.ErrRejected): // nothing was done
	case errors.Is(err, actor.ErrOutcomeUnknown): // the bid may have been placed
	case err != nil: // an *actor.Error that the method returned
	default:
		fmt.Println("the best bid is", best.Amount)
	}
	return err
}

func Example_call() { fmt.Println(bid(context.Background())) }

func chat(ctx context.Context, c *client.Client) error {
	socket := c.Object("ChatRoom", "lobby").Connect(client.SocketOptions{})
	defer socket.Close(ctx)
	hello := actor.Message{Kind: actor.Text, Data: []byte(`{"type":"chat","username":"ann","text":"hello"}`)}
	if err := socket.Send(ctx, hello); err != nil {
		return err
	}
	for {
		message, err := socket.Receive(ctx)
		if reset, ok := errors.AsType[*client.ResetError](err); ok {
			fmt.Println("new session; unconfirmed messages:", len(reset.Unconfirmed))
			continue
		}
		if err != nil {
			return err
		}
		fmt.Printf("%s\n", message.Data)
	}
}

func Example_socket() {
	c, err := client.New(client.Config{Endpoints: []string{"http://127.0.0.1:8080"}})
	if err == nil {
		err = chat(context.Background(), c)
	}
	fmt.Println(err)
}
