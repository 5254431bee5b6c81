// Package localnode runs nodes as child processes, for holdfast dev, the chaos and benchmark tools, and tests.
package localnode
