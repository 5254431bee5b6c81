package record

// LogKeyName is the log attribute with an object's name. It is not "name", which classes use themselves.
const LogKeyName = "object_name"

// LogAttrs returns the attributes that identify an object in a log entry. name may be empty.
func LogAttrs(class, name, id string) []any {
	if name == "" {
		return []any{"class", class, "object", id}
	}
	return []any{"class", class, LogKeyName, name, "object", id}
}
