// Package client calls the objects of a Holdfast cluster from another program.
//
//	c, err := client.New(client.Config{Endpoints: []string{"http://10.0.0.1:8080", "http://10.0.0.2:8080"}})
//	...
//	reply, err := actor.Invoke[BidReply](ctx, c.Object("Auction", "lot-7"), "bid", Bid{Amount: 120})
//
// Calls get an idempotency key and are retried until they have a result, so each takes effect at
// most once. A call that fails is either rejected or of unknown outcome; see [Error]. A [Socket]
// reconnects by itself and delivers messages exactly once and in order.
//
// docs/guides/clients.md is the guide. Directory js holds the TypeScript client.
package client
