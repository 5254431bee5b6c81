package cond

// Var is a condition variable. Its owner's mutex guards it. The zero value is ready to use.
type Var struct {
	c chan struct{}
}

// Changed returns a channel that the next Broadcast closes.
func (v *Var) Changed() <-chan struct{} {
	if v.c == nil {
		v.c = make(chan struct{})
	}
	return v.c
}

// Broadcast wakes all waiters.
func (v *Var) Broadcast() {
	if v.c != nil {
		close(v.c)
		v.c = nil
	}
}
