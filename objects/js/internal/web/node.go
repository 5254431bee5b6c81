package web

import (
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/webcrypto"
)

// provideNode defines the module on which the Node.js modules are built. Stored bundles import
// it, so its name, its exports and their parameters must not change.
func (a *API) provideNode() error {
	return a.vm.Provide("holdfast:node", map[string]engine.Value{
		"inspect":           a.functions["inspect"].Dup(),
		"format":            a.functions["format"].Dup(),
		"defineUnavailable": a.functions["defineUnavailable"].Dup(),
		"cryptoFunctions": a.vm.Function("cryptoFunctions", 0, func(engine.Value, []engine.Value) (engine.Value, error) {
			object := a.vm.Object()
			for name, f := range (nodeCrypto{a.vm}).functions() {
				object.Set(name, a.vm.Function(name, 0, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
					result, err := f(args)
					return result, cryptoError(err)
				}))
			}
			object.Set("cryptoKeyHandle", a.functions["cryptoKeyHandle"].Dup())
			return object, nil
		}),
	})
}

// nodeCrypto provides the host functions of node:crypto. All of them are synchronous.
type nodeCrypto struct{ vm *engine.VM }

// cryptoArgs are the arguments of a host function. A missing or mistyped one reads as a zero value.
type cryptoArgs []engine.Value

func (a cryptoArgs) text(i int) string   { return arg(a, i).Text() }
func (a cryptoArgs) data(i int) []byte   { return dataOf(arg(a, i)) }
func (a cryptoArgs) number(i int) int    { return int(arg(a, i).Int()) }
func (a cryptoArgs) flag(i int) bool     { return arg(a, i).Truthy() }
func (a cryptoArgs) key() *webcrypto.Key { return keyOf(arg(a, 0)) }

// scheme reads the arguments that follow the key and the data.
func (a cryptoArgs) scheme() webcrypto.Scheme {
	return webcrypto.Scheme{Hash: a.text(2), PSS: a.flag(3), SaltLength: a.number(4), DER: a.flag(5)}
}

func (c nodeCrypto) functions() map[string]func(cryptoArgs) (engine.Value, error) {
	return map[string]func(cryptoArgs) (engine.Value, error){
		"digest": func(a cryptoArgs) (engine.Value, error) { return c.bytes(webcrypto.Digest(a.text(0), a.data(1))) },
		"hmac": func(a cryptoArgs) (engine.Value, error) {
			return c.bytes(webcrypto.HMAC(a.text(0), a.data(1), a.data(2)))
		},
		"pbkdf2": func(a cryptoArgs) (engine.Value, error) {
			return c.bytes(webcrypto.PBKDF2(a.text(0), a.data(1), a.data(2), a.number(3), a.number(4)))
		},
		"hkdf": func(a cryptoArgs) (engine.Value, error) {
			return c.bytes(webcrypto.HKDF(a.text(0), a.data(1), a.data(2), a.data(3), a.number(4)))
		},
		"scrypt": func(a cryptoArgs) (engine.Value, error) {
			return c.bytes(webcrypto.Scrypt(a.data(0), a.data(1), a.number(2), a.number(3), a.number(4), a.number(5)))
		},
		"cipher": c.cipher,
		"gcmTag": func(a cryptoArgs) (engine.Value, error) {
			return c.bytes(webcrypto.GCMTag(a.data(0), a.data(1), a.data(2), a.data(3)))
		},
		"parseKey":    func(a cryptoArgs) (engine.Value, error) { return c.key(webcrypto.ParseKey(a.text(0), a.data(1))) },
		"publicKey":   func(a cryptoArgs) (engine.Value, error) { return c.key(a.key().Public(), nil) },
		"describeKey": func(a cryptoArgs) (engine.Value, error) { return c.key(a.key(), nil) },
		"secretBytes": func(a cryptoArgs) (engine.Value, error) {
			return c.bytes(webcrypto.Export("raw", webcrypto.Algorithm{}, a.key()))
		},
		"generateKey": func(a cryptoArgs) (engine.Value, error) {
			private, _, err := webcrypto.Generate(webcrypto.Algorithm{Name: a.text(0), Length: a.number(1), Curve: a.text(2)})
			return c.key(private, err)
		},
		"exportKey": func(a cryptoArgs) (engine.Value, error) {
			return c.bytes(webcrypto.MarshalKey(a.key(), a.text(1), a.flag(2)))
		},
		"sign": func(a cryptoArgs) (engine.Value, error) { return c.bytes(a.scheme().Sign(a.key(), a.data(1))) },
		"verify": func(a cryptoArgs) (engine.Value, error) {
			valid, err := a.scheme().Verify(a.key(), a.data(6), a.data(1))
			return engine.Bool(valid), err
		},
	}
}

// cipher returns a function that encrypts or decrypts the next part of a message.
func (c nodeCrypto) cipher(a cryptoArgs) (engine.Value, error) {
	transform, err := webcrypto.NewTransform(a.text(0), a.data(1), a.data(2), a.flag(3))
	if err != nil {
		return engine.Undefined(), err
	}
	return c.vm.Handle(nil, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
		data := dataOf(arg(args, 0))
		return c.bytes(data, transform(data))
	}), nil
}

func (c nodeCrypto) bytes(data []byte, err error) (engine.Value, error) {
	if err != nil {
		return engine.Undefined(), err
	}
	return c.vm.Bytes(data), nil
}

// key returns the description of an asymmetric key, with its handle.
func (c nodeCrypto) key(key *webcrypto.Key, err error) (engine.Value, error) {
	if err != nil {
		return engine.Undefined(), err
	}
	details, object := key.Details(), c.vm.Object()
	object.Set("handle", keyHandle(c.vm, key))
	object.Set("type", c.vm.String(key.Kind))
	object.Set("algorithm", c.vm.String(details.Algorithm))
	object.Set("curve", c.vm.String(details.Curve))
	object.Set("bits", engine.Number(float64(key.Bits)))
	object.Set("exponent", engine.Number(float64(details.Exponent)))
	return object, nil
}
