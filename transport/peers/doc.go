// Package peers implements administrative RPCs between nodes. It is not a stable API.
//
// [Classes] discovers, lists and deletes classes across the cluster. [Objects] runs admin
// operations on an object's owner. Both use an [RPC] endpoint.
package peers
