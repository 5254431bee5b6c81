// Package callorder delivers object-to-object calls in the order in which they were made. It is not
// a stable API.
//
// The caller numbers the calls of each stub with a [Sequence]. Each call carries its [Position],
// and the receiving node's [Sequencer] admits calls in order, whatever route they took.
package callorder
