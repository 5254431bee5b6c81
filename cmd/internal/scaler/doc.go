// Package scaler resizes the StatefulSet of a Helm release to the target in its HoldfastCluster
// resource. It removes a pod or a volume only after the node has left the cluster. See DESIGN.md.
package scaler
