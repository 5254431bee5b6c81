package webcrypto

import (
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"math/big"
	"strings"
)

// jsonWebKey is a key in the format of RFC 7517 and RFC 8037.
type jsonWebKey struct {
	rsaNumbers

	Type      string    `json:"kty"`
	Algorithm string    `json:"alg,omitempty"`
	Curve     string    `json:"crv,omitempty"`
	K         base64URL `json:"k,omitempty"`
	X         base64URL `json:"x,omitempty"`
	Y         base64URL `json:"y,omitempty"`
	D         base64URL `json:"d,omitempty"`
}

type rsaNumbers struct {
	N  base64URL `json:"n,omitempty"`
	E  base64URL `json:"e,omitempty"`
	P  base64URL `json:"p,omitempty"`
	Q  base64URL `json:"q,omitempty"`
	DP base64URL `json:"dp,omitempty"`
	DQ base64URL `json:"dq,omitempty"`
	QI base64URL `json:"qi,omitempty"`
}

// base64URL is a byte slice that is encoded as unpadded URL-safe base64.
type base64URL []byte

func (o base64URL) MarshalText() ([]byte, error) {
	return base64.RawURLEncoding.AppendEncode(nil, o), nil
}

func (o *base64URL) UnmarshalText(text []byte) error {
	b, err := base64.RawURLEncoding.DecodeString(string(text))
	*o = b
	return err
}

func importJWK(a Algorithm, data []byte) (*Key, error) {
	var j jsonWebKey
	if err := json.Unmarshal(data, &j); err != nil {
		return nil, errData("The JSON Web Key cannot be read: " + err.Error())
	}
	var material any
	var err error
	switch j.Type {
	case "oct":
		return secretKey(j.K), nil
	case "RSA":
		material, err = j.rsa()
	case "EC":
		material, err = j.elliptic()
	case "OKP":
		material, err = j.octetPair()
	}
	if err != nil {
		return nil, errData("The JSON Web Key for " + a.Name + " cannot be read: " + err.Error())
	}
	return newKey(material), nil
}

func (j *jsonWebKey) rsa() (any, error) {
	public := rsa.PublicKey{N: new(big.Int).SetBytes(j.N), E: int(new(big.Int).SetBytes(j.E).Int64())}
	if j.D == nil {
		return &public, nil
	}
	private := &rsa.PrivateKey{
		PublicKey: public, D: new(big.Int).SetBytes(j.D), Primes: []*big.Int{new(big.Int).SetBytes(j.P), new(big.Int).SetBytes(j.Q)},
	}
	if err := private.Validate(); err != nil {
		return nil, err
	}
	private.Precompute()
	return private, nil
}

func (j *jsonWebKey) elliptic() (any, error) {
	curve, err := curveOf(j.Curve)
	if err != nil {
		return nil, err
	}
	if j.D != nil {
		return ecdsa.ParseRawPrivateKey(curve, j.D)
	}
	return ecdsa.ParseUncompressedPublicKey(curve, append(append([]byte{4}, j.X...), j.Y...))
}

func (j *jsonWebKey) octetPair() (any, error) {
	switch {
	case j.Curve == "X25519" && j.D != nil:
		return ecdh.X25519().NewPrivateKey(j.D)
	case j.Curve == "X25519":
		return ecdh.X25519().NewPublicKey(j.X)
	case j.Curve == "Ed25519" && len(j.D) == ed25519.SeedSize:
		return ed25519.NewKeyFromSeed(j.D), nil
	case j.Curve == "Ed25519" && j.D == nil && len(j.X) == ed25519.PublicKeySize:
		return ed25519.PublicKey(j.X), nil
	}
	return nil, errData("unknown curve or wrong length")
}

func exportJWK(a Algorithm, key *Key) ([]byte, error) {
	j := jsonWebKey{Algorithm: jwaName(a, key)}
	switch material := key.material.(type) {
	case []byte:
		j.Type, j.K = "oct", material
	case *rsa.PublicKey:
		j.Type, j.N, j.E = "RSA", material.N.Bytes(), big.NewInt(int64(material.E)).Bytes()
	case *rsa.PrivateKey:
		j.Type, j.D = "RSA", material.D.Bytes()
		j.rsaNumbers = rsaNumbers{
			material.N.Bytes(), big.NewInt(int64(material.E)).Bytes(), material.Primes[0].Bytes(), material.Primes[1].Bytes(),
			material.Precomputed.Dp.Bytes(), material.Precomputed.Dq.Bytes(), material.Precomputed.Qinv.Bytes(),
		}
	default:
		if err := j.setPoint(key); err != nil {
			return nil, errOperation(err.Error())
		}
	}
	data, err := json.Marshal(j)
	if err != nil {
		return nil, errOperation(err.Error())
	}
	return data, nil
}

// setPoint sets the public fields of an elliptic curve key, and D if the key is private.
func (j *jsonWebKey) setPoint(key *Key) error {
	var err error
	switch private := key.material.(type) {
	case *ecdsa.PrivateKey:
		j.D, err = private.Bytes()
	case ed25519.PrivateKey:
		j.D = private.Seed()
	case *ecdh.PrivateKey:
		j.D = private.Bytes()
	}
	if err != nil {
		return err
	}
	switch public := key.Public().material.(type) {
	case *ecdsa.PublicKey:
		point, err := public.Bytes()
		if err != nil {
			return err
		}
		size := (len(point) - 1) / 2
		j.Type, j.Curve, j.X, j.Y = "EC", public.Curve.Params().Name, point[1:1+size], point[1+size:]
	case ed25519.PublicKey:
		j.Type, j.Curve, j.X = "OKP", "Ed25519", base64URL(public)
	case *ecdh.PublicKey:
		j.Type, j.Curve, j.X = "OKP", "X25519", public.Bytes()
	}
	return nil
}

// jwaName returns the algorithm's name in RFC 7518, or "" if it has none.
func jwaName(a Algorithm, key *Key) string {
	bits := strings.TrimPrefix(a.Hash, "SHA-")
	switch a.Name {
	case "HMAC":
		return "HS" + bits
	case "RSASSA-PKCS1-v1_5":
		return "RS" + bits
	case "RSA-PSS":
		return "PS" + bits
	case "RSA-OAEP":
		if bits == "1" {
			return "RSA-OAEP"
		}
		return "RSA-OAEP-" + bits
	case "Ed25519":
		return "Ed25519"
	case "AES-GCM", "AES-CBC", "AES-CTR", "AES-KW":
		return map[int]string{128: "A128", 192: "A192", 256: "A256"}[key.Bits] + strings.TrimPrefix(a.Name, "AES-")
	}
	return ""
}
