// Package netfault injects partitions, packet loss, duplication, delay and rate limits between nodes.
//
// Each host is a Linux network namespace with a TUN device, and this process forwards all packets
// between them. That needs only a user namespace, not root, netem or a firewall. The hosts cannot
// reach any other network, and disappear with the process.
//
// Where namespaces are unavailable, an [InProcessProxy] in each node's process injects the same faults.
package netfault
