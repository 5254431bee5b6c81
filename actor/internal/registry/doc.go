// Package registry holds the classes of a node by name, alias and ID name.
package registry
