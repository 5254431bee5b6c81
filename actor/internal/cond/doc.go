// Package cond provides a condition variable that can be used in a select.
package cond
