// Package node assembles a node from the cluster, actor and transport packages, and starts and
// stops them in order. It also holds the adapters between those packages, which do not import each
// other's implementations. The root package holdfast is its public API.
package node
