// Package socketbalance spreads WebSocket connections over the nodes of a cluster, so that a new node
// relieves the others.
//
// A node cannot send a client to a particular node. It can only ask the client to reconnect, and the load
// balancer or the client decides where. Each node therefore compares its number of sockets with those of
// its peers, in rounds. If it stays above 1.25 times the mean, it asks 1% of its clients per second to
// reconnect, until it is down to 1.1 times the mean.
//
// Moving must be seen to work. The *surplus* is the number of sockets above the mean, summed over all
// nodes. If it does not fall, clients are coming back to the same node, or are going to other full nodes.
// The node then pauses, each time for longer. Its own count would not be enough to judge by: two nodes
// could pass the same clients back and forth, and each would see its moves succeed.
package socketbalance
