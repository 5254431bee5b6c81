package writebuffer

import "github.com/holdfast-dev/holdfast/actor/record"

// storedObject mirrors the object's record as of the last sealed batch.
type storedObject struct {
	exists     bool
	maybeEmpty bool            // something was deleted
	bank       record.PageBank // active bank
	name       string
	version    int // class version
}

// addMetadata adds the class, name and version to b where the record is missing or out of date.
func (s *storedObject) addMetadata(b *record.Batch, class, name string, version int) {
	if s.version != version {
		s.version = version
		b.Version = new(version)
	}
	if !s.exists || s.name != name {
		b.Class, b.Name = class, name
		s.exists, s.name = true, name
	}
}

// needsMigration reports whether the object has data from an older class version.
func (s *storedObject) needsMigration(version int) bool {
	return s.exists && !s.maybeEmpty && s.version < version
}
