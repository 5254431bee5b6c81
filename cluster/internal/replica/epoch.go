package replica

// Epoch identifies the time between two recoveries of a cluster. Nodes of different epochs do not
// talk to each other. The zero value is the epoch in which a cluster is formed.
type Epoch struct {
	// Number counts the recoveries.
	Number uint32 `json:"number"`
	// Directory is the ID of the data directory that the control group was recovered from. It keeps
	// apart two groups of survivors that were recovered independently.
	Directory string `json:"directory"`
}
