package host

// Close codes of RFC 6455 that the runtime uses by itself.
const (
	closeNoStatus = 1005 // the Close frame had none
	closeLost     = 1006 // there was no Close frame
	closeInternal = 1011
	closeRestart  = 1012 // the socket cannot go on, a new one can
	closeTryLater = 1013
)
