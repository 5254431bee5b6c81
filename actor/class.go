package actor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Class defines a kind of durable object. Only New is required. A node does not start with an
// invalid class; see [Class.Validate]. Prefer [ClassOf], which lets that check see the object's type.
type Class struct {
	// New constructs the object at the start of each activation, before any other event. It may use
	// storage with ctx. If it fails or takes more than 30 s, the queued events fail and the next
	// event tries again.
	New func(ctx context.Context, state State) (http.Handler, error)

	// Version is the version of the class's storage schema. Start at 0, and increase it with each
	// change that needs Migrate.
	Version int

	// Migrate upgrades an object's storage from an older version. It runs before New, once for each
	// object that has stored data. Its writes, up to [MaxBatchBytes], commit atomically with the
	// new version, so yield points and calls return ErrInTransaction.
	//
	// If it fails, panics or takes more than 30 s, storage is unchanged, the queued events fail and
	// the next event tries again. Repeated failures quarantine the object.
	Migrate func(ctx context.Context, state State, from int) error

	// IDName is the name from which object IDs are derived. It defaults to the class name. To
	// rename a class and keep its objects, set IDName to the original name.
	IDName string

	// Alias is a second name, which lets clients reach a class whose name contains a slash. It is
	// ignored if another class has that name. If several classes share an alias, it refers to the
	// class whose name sorts first.
	Alias string

	// Internal restricts the class to calls from other objects. Requests from clients fail with
	// ErrInternalOnly. To restrict only one method, use [MethodOf.Internal].
	Internal bool

	// KeepInMemory disables hibernation: the object stays in memory while it has an open socket.
	KeepInMemory bool

	// HandlerTimeout limits how long a handler may run between two yield points. Zero means
	// DefaultHandlerTimeout.
	HandlerTimeout time.Duration

	// AlarmTimeout limits the total duration of an alarm handler. Zero means DefaultAlarmTimeout.
	AlarmTimeout time.Duration

	// IdleTimeout is how long an object stays in memory after its last event. Zero means the node's
	// idle timeout.
	IdleTimeout time.Duration

	// Mailbox limits the queued events per object. Further requests are rejected with
	// ErrMailboxFull. Socket messages are counted separately, and wait at the limit. Zero means
	// DefaultMailbox.
	Mailbox int

	// Sockets limits the open sockets per object. Zero means MaxSockets, the highest allowed value.
	Sockets int

	// ResumeWindow is how long a client that has lost its connection can resume its session, from
	// MinResumeWindow to MaxResumeWindow. Zero means DefaultResumeWindow.
	ResumeWindow time.Duration

	// MemoryBytes estimates the memory of one active object. Zero means DefaultObjectBytes. A node
	// allows MaxActivations * DefaultObjectBytes for all its active objects. To stay within that
	// total, it evicts idle objects, least recently used first.
	MemoryBytes int64

	// StorageBytes is the quota for one object's keys, values and used SQL pages. A write that would
	// exceed it fails with ErrObjectFull. Deletes, writes that need no more space, and the writes of
	// New and Migrate always succeed. With a quota, each activation begins with a scan of the
	// object's keys. Zero means the node's quota, if it has one. A negative value means no quota.
	StorageBytes int64

	// PrivateTables lists SQL tables that operators cannot query. A database export omits these
	// tables unless the operator explicitly asks for them.
	PrivateTables []string

	// Protected keeps operators from deleting the objects of the class, importing data into them and calling them.
	Protected bool

	// Channels lists the channels, of any publisher, to which the class subscribes its sockets. It only
	// serves to generate types for clients, so a channel that is not listed works too.
	Channels []AnyChannel

	// Example, if not nil, is shown on the node's home page.
	Example *Example

	internalMethods map[string]bool // by method name; see MethodOf.Internal
	publicMethods   []MethodInfo    // sorted by name
	methodsErr      error           // invalid arguments of ClassOf, reported by Validate
	methodTypes     []reflect.Type  // of the typed methods, with their receivers
}

// Example describes a class, with a sample request that works on a new object.
type Example struct {
	Description string // one sentence
	Method      string
	Path        string // starts with the object's name
	Body        string
}

const maxClassMailbox = 1 << 20

// Validate checks the class's configuration and the given class name, and returns all errors found.
func (c *Class) Validate(name string) error {
	var all []error
	check := func(invalid bool, format string, args ...any) {
		if invalid {
			all = append(all, fmt.Errorf("actor: class %q: "+format, append([]any{name}, args...)...))
		}
	}
	check(!validClassName(name), "the name must be usable in a URL path without escaping")
	check(c.IDName != "" && !validClassName(c.IDName), "IDName %q must be usable in a URL path without escaping", c.IDName)
	check(
		len(name) > MaxNameBytes || len(c.IDName) > MaxNameBytes,
		"want a name and an IDName of at most %d bytes", MaxNameBytes,
	)
	check(c.New == nil, "it has no constructor: set New")
	check(c.methodsErr != nil, "%w", c.methodsErr)
	check(c.Version < 0 || c.Version > MaxClassVersion, "Version is %d, want 0 to %d", c.Version, MaxClassVersion)
	check(
		c.Version > 0 && c.Migrate == nil,
		"Version is %d but Migrate is nil: set Migrate, or use version 0 for a new class", c.Version,
	)
	check(c.Version == 0 && c.Migrate != nil, "Migrate never runs, since Version is 0: increase Version")
	for _, d := range []struct {
		field string
		value time.Duration
	}{{"HandlerTimeout", c.HandlerTimeout}, {"AlarmTimeout", c.AlarmTimeout}, {"IdleTimeout", c.IdleTimeout}} {
		check(d.value < 0, "%s is %v, want 0 for the default, or more", d.field, d.value)
	}
	check(c.Mailbox < 0 || c.Mailbox > maxClassMailbox, "Mailbox is %d, want 0 for the default, or up to %d", c.Mailbox, maxClassMailbox)
	check(c.Sockets < 0 || c.Sockets > MaxSockets, "Sockets is %d, want 0 for the default, or up to %d", c.Sockets, MaxSockets)
	check(
		c.ResumeWindow != 0 && (c.ResumeWindow < MinResumeWindow || c.ResumeWindow > MaxResumeWindow),
		"ResumeWindow is %v, want 0 for the default, or %v to %v", c.ResumeWindow, MinResumeWindow, MaxResumeWindow,
	)
	check(c.MemoryBytes < 0, "MemoryBytes is %d, want 0 for the default, or more", c.MemoryBytes)
	listed := make(map[string]bool)
	for _, channel := range c.Channels {
		if check(channel == nil, "Channels has a nil element"); channel != nil {
			check(listed[channel.Name()], "Channels lists %q twice", channel.Name())
			listed[channel.Name()] = true
		}
	}
	return errors.Join(all...)
}

func validClassName(name string) bool {
	for part := range strings.SplitSeq(name, "/") {
		if part == "" || url.PathEscape(part) != part {
			return false
		}
	}
	return true
}

// PublicMethods returns the typed methods that clients may call, sorted by name. Only a class made by
// [ClassOf] has any.
func (c *Class) PublicMethods() []MethodInfo {
	if c.Internal {
		return nil
	}
	return slices.Clone(c.publicMethods)
}

// AllowsClient reports whether an external client may send r. It is false for internal classes and methods.
func (c *Class) AllowsClient(r *http.Request) bool {
	return !c.Internal && !(r.Method == http.MethodPost && c.internalMethods[strings.TrimPrefix(r.URL.EscapedPath(), "/")])
}
