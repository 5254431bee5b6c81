package holdfast

import "github.com/holdfast-dev/holdfast/transport/link"

// Key is the credential with which nodes authenticate each other and encrypt their traffic. It is opaque;
// create one with [NewKey], [LoadKey] or [LoadCertificates].
type Key link.Credentials

// NewKey derives a key from a shared secret of at least 32 bytes. For key rotation, secret may hold
// two secrets on separate lines: the first is used and both are accepted.
func NewKey(secret []byte) (*Key, error) { return keyOf(link.NewCredentials(secret)) }

// LoadKey is like [NewKey] for the content of a file. The node reloads the file when it changes.
func LoadKey(path string) (*Key, error) {
	return keyOf(link.LoadCredentials(link.CredentialFiles{ClusterKey: path}))
}

// LoadCertificates returns a key for ClusterConfig.Certificates. The node's certificate must chain to a CA
// in the PEM file authorities, name host as those of all nodes do, allow both server and client use, and be
// valid now. The node reloads the files when they change.
func LoadCertificates(files TLSFiles, authorities, host string) (*Key, error) {
	return keyOf(link.LoadCredentials(link.CredentialFiles{Certificate: files.Cert, Key: files.Key, Authorities: authorities, Host: host}))
}

func keyOf(c *link.Credentials, err error) (*Key, error) { return (*Key)(c), err }

func (k *Key) credentials() *link.Credentials { return (*link.Credentials)(k) }
