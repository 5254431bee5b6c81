package webcrypto

import (
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"strings"
)

// Import parses a key. The format is "raw", "spki", "pkcs8" or "jwk".
func Import(format string, a Algorithm, data []byte) (*Key, error) {
	var key *Key
	var err error
	switch format {
	case "raw":
		key, err = importRaw(a, data)
	case "jwk":
		key, err = importJWK(a, data)
	case "spki", "pkcs8":
		parse := x509.ParsePKIXPublicKey
		if format == "pkcs8" {
			parse = x509.ParsePKCS8PrivateKey
		}
		material, inputErr := parse(data)
		if inputErr != nil {
			return nil, errData("Invalid key data: " + inputErr.Error())
		}
		key = newKey(material)
	default:
		return nil, errUnsupported("key format " + format)
	}
	if err != nil {
		return nil, err
	}
	if key == nil || !validFor(a, key) {
		return nil, errData("The key is not valid for the algorithm " + strings.TrimSpace(a.Name+" "+a.Curve) + ".")
	}
	if key.Kind != "secret" && key.Bits > maxRSABits {
		return nil, errData("An RSA key may have at most 16,384 bits.")
	}
	return key, nil
}

func importRaw(a Algorithm, data []byte) (*Key, error) {
	switch a.Name {
	case "ECDSA", "ECDH":
		curve, err := curveOf(a.Curve)
		if err != nil {
			return nil, err
		}
		public, err := ecdsa.ParseUncompressedPublicKey(curve, data)
		if err != nil {
			return nil, errData(err.Error())
		}
		return newKey(public), nil
	case "Ed25519":
		if len(data) != ed25519.PublicKeySize {
			return nil, errData("An Ed25519 public key must be 32 bytes long.")
		}
		return newKey(ed25519.PublicKey(data)), nil
	case "X25519":
		public, err := ecdh.X25519().NewPublicKey(data)
		if err != nil {
			return nil, errData(err.Error())
		}
		return newKey(public), nil
	}
	return secretKey(data), nil
}

func validFor(a Algorithm, key *Key) bool {
	switch material := key.material.(type) {
	case []byte:
		switch a.Name {
		case "AES-GCM", "AES-CBC", "AES-CTR", "AES-KW":
			return len(material) == 16 || len(material) == 24 || len(material) == 32
		case "HMAC":
			return len(material) > 0
		}
		return a.Name == "PBKDF2" || a.Name == "HKDF"
	case *rsa.PublicKey, *rsa.PrivateKey:
		return strings.HasPrefix(a.Name, "RSA")
	case *ecdsa.PublicKey:
		return (a.Name == "ECDSA" || a.Name == "ECDH") && material.Curve.Params().Name == a.Curve
	case *ecdsa.PrivateKey:
		return (a.Name == "ECDSA" || a.Name == "ECDH") && material.Curve.Params().Name == a.Curve
	case ed25519.PublicKey, ed25519.PrivateKey:
		return a.Name == "Ed25519"
	case *ecdh.PublicKey:
		return a.Name == "X25519" && material.Curve() == ecdh.X25519()
	case *ecdh.PrivateKey:
		return a.Name == "X25519" && material.Curve() == ecdh.X25519()
	}
	return false
}

// Export serializes a key in one of the formats of Import.
func Export(format string, a Algorithm, key *Key) ([]byte, error) {
	var data []byte
	var err error
	switch {
	case format == "jwk":
		return exportJWK(a, key)
	case format == "raw" && key.Kind != "private":
		switch material := key.material.(type) {
		case []byte:
			return material, nil
		case *ecdsa.PublicKey:
			data, err = material.Bytes()
		case ed25519.PublicKey:
			return material, nil
		case *ecdh.PublicKey:
			return material.Bytes(), nil
		default:
			return nil, errUnsupported("raw RSA keys")
		}
	case format == "spki" && key.Kind == "public":
		data, err = x509.MarshalPKIXPublicKey(key.material)
	case format == "pkcs8" && key.Kind == "private":
		data, err = x509.MarshalPKCS8PrivateKey(key.material)
	default:
		return nil, &Error{"InvalidAccessError", "A " + key.Kind + " key cannot be exported as " + format + "."}
	}
	if err != nil {
		return nil, errOperation(err.Error())
	}
	return data, nil
}
