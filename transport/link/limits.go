package link

// MaxMessageBytes is the largest client message that a socket link carries.
const MaxMessageBytes = 32 << 20
