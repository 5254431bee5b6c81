// Package membudget limits the memory that a node holds for clients, peers and objects. It is not a
// stable API.
//
// Each node has one [Budget]. Data is charged when it arrives, not when its size is announced.
// There are two thresholds:
//
//   - Above 80% of the limit, large consumers pause before reading more ([Account.Wait]).
//   - Above the limit, the budget repeatedly evicts the largest account of the client IP that uses
//     the most memory, until usage is down to 90%.
//
// A client cannot escape eviction by opening more connections, and its usage does not cause other
// clients' requests to be rejected.
package membudget
