package record

import "log/slog"

// LogKeyName is the log attribute with an object's name. It is not "name", which classes use themselves.
const LogKeyName = "object_name"

// LogAttrs returns the attributes that identify an object in a log entry. name may be empty.
func LogAttrs(class, name, id string) []any {
	if name == "" {
		return []any{"class", class, "object", id}
	}
	return []any{"class", class, LogKeyName, name, "object", id}
}

// ShowAttr reports whether console output includes a log attribute. The version and the event are
// shown only for errors.
func ShowAttr(a slog.Attr, level slog.Level) bool {
	return level >= slog.LevelError || a.Key != "version" && a.Key != "event"
}
