package webcrypto

// Algorithm is an algorithm name with parameters. The name determines which fields are used.
type Algorithm struct {
	Name  string // such as AES-GCM
	Hash  string // such as SHA-256
	Curve string // such as P-256
	IV    []byte // also the counter of AES-CTR
	Data  []byte // additional data of AES-GCM, label of RSA-OAEP, info of HKDF
	Salt  []byte
	// Length is the size in bits of a key, an AES-CTR counter or an AES-GCM tag. Zero selects the
	// default.
	Length     int
	Iterations int // of PBKDF2
	SaltLength int // of RSA-PSS, in bytes
	Public     *Key
}

// Error is a failure that is reported to JavaScript as the DOMException called Name.
type Error struct{ Name, Message string }

func (e *Error) Error() string { return e.Message }

func errOperation(message string) error { return &Error{"OperationError", message} }
func errData(message string) error      { return &Error{"DataError", message} }
func errUnsupported(what string) error {
	return &Error{"NotSupportedError", "Unrecognized or unimplemented algorithm: " + what}
}
