package objects

// parsedEvent is an event with the fields that the projections use.
type parsedEvent struct {
	event

	kind string     // the event's type, "undefined" if it has none
	user string     // data.userId as text, for UserCreated, OrderCompleted and UserDeleted
	data jsonObject // set for the same three types
	sum  float64    // data.total, for OrderCompleted
}

// maxUserBytes limits data.userId, which becomes part of a storage key.
const maxUserBytes = 1024

// parseEvent returns errInvalid for an event that a projection could not process.
func parseEvent(e event) (parsedEvent, error) {
	f := parsedEvent{event: e, kind: "undefined"}
	var ok bool
	if e.Type != nil {
		if f.kind, ok = textOf(e.Type); !ok {
			return f, errInvalid
		}
	}
	switch f.kind {
	default:
		return f, nil
	case "UserCreated", "OrderCompleted", "UserDeleted":
	}
	if len(e.Data) == 0 || e.Data[0] != '{' {
		return f, errInvalid
	}
	var err error
	if f.data, err = parseObject(e.Data); err != nil {
		return f, errInvalid
	}
	if f.user, ok = scalarString(f.data.get("userId")); !ok || len(f.user) > maxUserBytes {
		return f, errInvalid
	}
	switch f.kind {
	case "UserCreated":
		_, ok = scalarString(f.data.get("email"))
	case "OrderCompleted":
		f.sum, ok = f.data.number("total")
	}
	if !ok {
		return f, errInvalid
	}
	return f, nil
}

// summary describes the event for the activity log.
func (f parsedEvent) summary() string {
	switch f.kind {
	case "UserCreated":
		email, _ := scalarString(f.data.get("email"))
		return "User " + email + " created"
	case "OrderCompleted":
		return "Order completed for $" + string(encode(f.sum))
	case "UserDeleted":
		return "User " + f.user + " deleted"
	}
	return f.kind + " event occurred"
}

// scalarString converts a value to text like JavaScript's String. It returns false for objects and
// arrays.
func scalarString(v rawJSON) (string, bool) {
	if v == nil {
		return "undefined", true
	}
	if n, ok := numberOf(v); ok {
		return string(encode(n)), true
	}
	switch v[0] {
	case '"':
		return textOf(v)
	case 'n', 't', 'f':
		return string(v), true
	}
	return "", false
}
