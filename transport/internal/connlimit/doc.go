// Package connlimit keeps those who prove nothing from costing a node too much. It counts by
// address: how many of something an address may have while it is scarce ([Shares]), which
// connection goes when too many have said nothing yet ([Strangers]), and how many lines
// of the log refusals get ([Refusals]).
//
// The servers for clients, operators and other nodes use it.
package connlimit
