package actor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Class is code: what the objects of one namespace run. Only New is needed; the
// zero value of every other field is a default. [NewHost] refuses classes with
// mistakes, and names them all.
type Class struct {
	// New makes an object at the start of an activation. It runs before any
	// event of the activation, alone: this is the place to load state. ctx names
	// the start as an event, so storage works in it. An error, or more than 30 s,
	// fails the waiting events; the next event tries again.
	New func(ctx context.Context, state State) (http.Handler, error)

	// Version is the version of the form in which the class stores its data: 0 for a
	// new class, and greater by one or more with each change that needs a Migrate.
	Version int

	// Migrate brings what an object has stored from an older version to Version. It
	// runs once for each object that stores anything, before New, at the first start of
	// an activation by the newer code. All that it writes is committed together with the
	// new version, or not at all, so it may write [MaxBatchBytes]; outside waits (calls,
	// Outside, Sync) return ErrInTransaction. Sockets and the alarm stay as they are
	// unless it changes them. An error, a panic or more than 30 s leaves the object as it
	// was and fails the waiting events; the next event tries again, and an object that
	// goes on failing is quarantined.
	Migrate func(ctx context.Context, state State, from int) error

	// IDName is the name from which the IDs of the objects derive. "" is the name of the
	// class. A class that is renamed keeps its objects if IDName is its first name.
	IDName string

	// Alias is a second name for a class whose own has a slash, so that clients can reach it. It has no effect while
	// another class has that name, or that alias and a name that sorts first.
	Alias string

	// Internal refuses clients with ErrInternalOnly: only other objects may call.
	// [MethodOf.Internal] does that for one method.
	Internal bool

	// KeepInMemory keeps an activation in memory while a socket is open; without
	// it an idle object hibernates: the sockets stay open, the memory goes.
	KeepInMemory bool

	// HandlerTimeout bounds how long a handler may hold the gate without an
	// outside wait. Zero means DefaultHandlerTimeout.
	HandlerTimeout time.Duration

	// AlarmTimeout bounds a run of Alarm. Zero means DefaultAlarmTimeout.
	AlarmTimeout time.Duration

	// IdleTimeout is how long an object stays in memory after its last event. Zero
	// means Config.IdleTimeout.
	IdleTimeout time.Duration

	// Mailbox is how many events may wait for an object; calls beyond it are refused
	// with ErrMailboxFull. Zero means DefaultMailbox.
	Mailbox int

	// Sockets is how many sockets an object may have; AcceptSocket returns
	// ErrTooManySockets beyond it. Zero means MaxSockets, which is the most.
	Sockets int

	// MemoryBytes is about what an object takes while it is in memory. Zero means
	// DefaultObjectBytes. Where the objects in memory take more than
	// Config.MaxActivations of that size, those used longest ago leave first.
	MemoryBytes int64

	// PrivateTables are tables of the objects' SQL databases whose rows operators cannot query.
	// An export has to ask for them explicitly.
	PrivateTables []string

	// Example introduces the class at the node's home page. nil: only its name is there.
	Example *Example

	private map[string]bool // names of the methods that only objects may call
	mistake error           // in the arguments of ClassOf; told by NewHost
}

// Example introduces a class to people: what its objects are, and a first call to one that
// works on an object which was never used.
type Example struct {
	Description string // a sentence
	Method      string
	Path        string // of the object: its name and what follows
	Body        string
}

// maxClassMailbox bounds the mailbox that a class may ask for.
const maxClassMailbox = 1 << 20

// Validate returns all configuration errors of the class, if it were registered under name.
func (c *Class) Validate(name string) error {
	var all []error
	say := func(wrong bool, format string, args ...any) {
		if wrong {
			all = append(all, fmt.Errorf("actor: class %q: "+format, append([]any{name}, args...)...))
		}
	}
	say(!stands(name), "want a name that stands in a path as it is")
	say(c.IDName != "" && !stands(c.IDName), "IDName is %q, want the class's first name, which stands in a path as it is", c.IDName)
	say(
		len(name) > MaxNameBytes || len(c.IDName) > MaxNameBytes,
		"want a name and an IDName of at most %d bytes", MaxNameBytes,
	)
	say(c.New == nil, "it has no constructor: set New")
	say(c.mistake != nil, "%w", c.mistake)
	say(c.Version < 0 || c.Version > MaxClassVersion, "Version is %d, want 0 to %d", c.Version, MaxClassVersion)
	say(
		c.Version > 0 && c.Migrate == nil,
		"Version is %d, and without Migrate nothing brings older objects there; a new class begins with 0", c.Version,
	)
	say(c.Version == 0 && c.Migrate != nil, "Migrate never runs, since Version is 0: raise it by one")
	for _, d := range []struct {
		field string
		value time.Duration
	}{{"HandlerTimeout", c.HandlerTimeout}, {"AlarmTimeout", c.AlarmTimeout}, {"IdleTimeout", c.IdleTimeout}} {
		say(d.value < 0, "%s is %v, want 0 for the default, or more", d.field, d.value)
	}
	say(c.Mailbox < 0 || c.Mailbox > maxClassMailbox, "Mailbox is %d, want 0 for the default, or up to %d", c.Mailbox, maxClassMailbox)
	say(c.Sockets < 0 || c.Sockets > MaxSockets, "Sockets is %d, want 0 for the default, or up to %d", c.Sockets, MaxSockets)
	say(c.MemoryBytes < 0, "MemoryBytes is %d, want 0 for the default, or more", c.MemoryBytes)
	return errors.Join(all...)
}

// stands reports whether a name stands in a path as it is. One of several parts does, too; as a
// path begins with the class and goes on with the object, clients cannot reach such a class by its name.
func stands(name string) bool {
	for part := range strings.SplitSeq(name, "/") {
		if part == "" || url.PathEscape(part) != part {
			return false
		}
	}
	return true
}

// AllowsClient reports whether a client, as opposed to another object, may send r.
func (c *Class) AllowsClient(r *http.Request) bool {
	return !c.Internal && !(r.Method == http.MethodPost && c.private[strings.TrimPrefix(r.URL.EscapedPath(), "/")])
}
