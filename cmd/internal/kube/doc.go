// Package kube is a minimal in-cluster Kubernetes API client for make-secret, the scaler and the
// chaos tool. The official client would add 40 MB to the binary.
package kube
