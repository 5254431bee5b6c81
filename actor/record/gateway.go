package record

// Every node start has a cluster-wide unique start number, from which its two gateway IDs derive.

// ClientGateway returns the ID of the gateway for client sockets.
func ClientGateway(start uint64) uint64 { return start << 1 }

// ObjectGateway returns the ID of the gateway for sockets dialed by objects.
func ObjectGateway(start uint64) uint64 { return start<<1 | 1 }

// StartOf returns the start number in a gateway ID.
func StartOf(gateway uint64) uint64 { return gateway >> 1 }
