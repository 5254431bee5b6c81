// Package monitor polls the health and shard ownership of a cluster through any node that responds.
package monitor
