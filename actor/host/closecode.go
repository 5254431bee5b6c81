package host

// WebSocket close codes that the runtime uses.
const (
	closeNoStatus = 1005 // the Close frame had no code
	closeLost     = 1006 // there was no Close frame
	closeInternal = 1011
	closeRestart  = 1012 // the client should reconnect
	closeTryLater = 1013
)
