// Package errorlog keeps the last errors of objects in memory, for operators.
package errorlog
