package cluster

import (
	"errors"
)

var (
	// ErrNameTaken means that another live node has this node's name.
	ErrNameTaken = errors.New("cluster: node name is already in use")
	// ErrClosed means that the node is closed or closing.
	ErrClosed = errors.New("cluster: node is closed")
)
