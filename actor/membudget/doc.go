// Package membudget counts the memory that clients, peers and strangers make a node
// hold, and says who has to give way when it runs short.
//
// A node has one [Ledger]. Whatever is kept for somebody outside is added to it
// when it has arrived, never when it is only announced, and taken off when it is
// dropped. Two thresholds act:
//
//   - From 80 % of the limit on, a holder that wants to make a large thing larger waits
//     a moment before reading on ([Account.Wait]). Small things pass.
//   - At the limit the dearest goes first: of the address that holds most, the
//     largest holder is ended, and so on until there is room.
//
// So a client that hoards memory loses it, however many connections it uses, and
// the calls of others go on. Nothing is refused because of what somebody else
// holds.
//
// The package imports nothing of ours. Its only goroutines call those who have to
// give way; [Ledger.Close] waits for them.
package membudget
