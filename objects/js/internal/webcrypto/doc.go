// Package webcrypto does what the Web Cryptography API promises, with Go's standard library. It knows no JavaScript: parameters come
// as an Algorithm, keys are Go values. What a key may be used for and whether it may be exported is checked by the caller.
package webcrypto

// Algorithm names an algorithm and its parameters. Which are used depends on the name.
type Algorithm struct {
	Name  string // as in the standard: AES-GCM
	Hash  string // SHA-256
	Curve string // P-256
	IV    []byte // also the counter of AES-CTR
	Data  []byte // additional data of AES-GCM, label of RSA-OAEP, info of HKDF
	Salt  []byte
	// Length is in bits: of a key, of the counter of AES-CTR, of the tag of AES-GCM. 0 is the usual one.
	Length     int
	Iterations int // of PBKDF2
	SaltLength int // of RSA-PSS, in bytes
	Public     *Key
}

// Error has the name of the DOMException that the standard wants.
type Error struct{ Name, Message string }

func (e *Error) Error() string { return e.Message }

func errOperation(message string) error { return &Error{"OperationError", message} }
func errData(message string) error      { return &Error{"DataError", message} }
func errSupport(what string) error {
	return &Error{"NotSupportedError", "Unrecognized or unimplemented algorithm: " + what}
}
