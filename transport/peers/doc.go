// Package peers implements administrative RPCs between nodes. It is not a stable API.
//
// [ClassDirectory] discovers, lists and deletes classes across the cluster. [ObjectAdminRouter] runs admin
// operations on an object's owner. Both use an [AdminRPC] endpoint.
package peers
