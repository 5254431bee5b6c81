package gateway

// Events are optional hooks for metrics. They must not block.
type Events struct {
	SocketOpened  func(class string)
	SocketClosed  func(class string, code int) // the code received or sent, or 1006
	SlowConsumer  func()                       // closed because the client stopped reading
	SocketStalled func()                       // closed because a message arrived too slowly
	MessageIn     func(bytes int)              // passed to the object
	AutoReplied   func()
	FramesOut     func(frames, bytes int) // written to one socket, in one write
}

func (e Events) withDefaults() Events {
	nothing := func() {}
	if e.SocketOpened == nil {
		e.SocketOpened = func(string) {}
	}
	if e.SocketClosed == nil {
		e.SocketClosed = func(string, int) {}
	}
	if e.SlowConsumer == nil {
		e.SlowConsumer = nothing
	}
	if e.SocketStalled == nil {
		e.SocketStalled = nothing
	}
	if e.MessageIn == nil {
		e.MessageIn = func(int) {}
	}
	if e.AutoReplied == nil {
		e.AutoReplied = nothing
	}
	if e.FramesOut == nil {
		e.FramesOut = func(int, int) {}
	}
	return e
}
