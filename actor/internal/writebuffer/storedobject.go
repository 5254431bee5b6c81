package writebuffer

import "github.com/holdfast-dev/holdfast/actor/record"

// storedObject mirrors the object's record as of the last sealed batch.
type storedObject struct {
	there   bool
	emptied bool            // something was deleted
	bank    record.PageBank // active bank
	name    string
	version int // class version
}

// addMetadata adds the class, name and version to b where the record is missing or out of date.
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

// needsMigration reports whether the object has data from an older class version.
func (s *storedObject) migrates(version int) bool {
	return s.there && !s.emptied && s.version < version
}
