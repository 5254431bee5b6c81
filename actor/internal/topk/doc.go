// Package topk finds the objects with the most events.
package topk
