package writebuffer

import "github.com/holdfast-dev/holdfast/actor/record"

// storedObject is what the Store has of an object besides its keys, or will have by a batch
// under way. It is guarded by the mutex of the activation.
type storedObject struct {
	there   bool            // there is a record
	emptied bool            // something was deleted: the object may have become empty
	bank    record.PageBank // the active one
	name    string          // of the object, in the record
	version int             // of the class, likewise
}

// complete adds to a batch that changes the object what its record does not have yet.
func (s *storedObject) complete(b *record.Batch, class, name string, version int) {
	if s.version != version {
		s.version = version
		b.Version = new(version)
	}
	if !s.there || s.name != name {
		b.Class, b.Name = class, name
		s.there, s.name = true, name
	}
}

// migrates reports whether the object stores something of an older version.
func (s *storedObject) migrates(version int) bool {
	return s.there && !s.emptied && s.version < version
}
