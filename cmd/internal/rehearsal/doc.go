// Package rehearsal holds the launch rehearsal of the game template: bots sign in, play, chat and leave, while the
// cluster fails and changes. It has only tests. `make rehearsal` runs them in full, on real processes for 30 minutes
// and in virtual time for a week.
package rehearsal
