package web

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"

	"github.com/google/uuid"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/webcrypto"
)

// maxInlineBytes is the largest input that crypto.subtle processes within the turn. Larger inputs
// and slow operations run on another goroutine.
const maxInlineBytes = 64 << 10

// cryptoAPI provides the host functions of crypto and crypto.subtle.
type cryptoAPI struct {
	vm       *engine.VM
	runAsync func(work asyncFunc) (engine.Value, error) // API.runAsync
}

func (a cryptoAPI) functions() map[string]engine.HostFunction {
	return map[string]engine.HostFunction{
		"random": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			b := make([]byte, arg(args, 0).Int()) // the prelude has checked the length
			_, _ = rand.Read(b)                   // it never fails
			return a.vm.Bytes(b), nil
		},
		"uuid": func(engine.Value, []engine.Value) (engine.Value, error) { return a.vm.String(uuid.NewString()), nil },
		"digest": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			name, data := arg(args, 0).Text(), dataOf(arg(args, 1))
			return a.compute(len(data) > maxInlineBytes, func() ([]byte, error) { return webcrypto.Digest(name, data) })
		},
		"sign":        a.withKey(webcrypto.Sign),
		"encrypt":     a.withKey(webcrypto.Encrypt),
		"decrypt":     a.withKey(webcrypto.Decrypt),
		"verify":      a.verify,
		"derive":      a.derive,
		"generateKey": a.generateKey,
		"importKey": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			algorithm, err := a.algorithm(arg(args, 1))
			if err != nil {
				return engine.Undefined(), err
			}
			key, err := webcrypto.Import(arg(args, 0).Text(), algorithm, dataOf(arg(args, 2)))
			if err != nil {
				return engine.Undefined(), cryptoError(err)
			}
			return a.keyValue(key), nil
		},
		"exportKey": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			algorithm, err := a.algorithm(arg(args, 1))
			if err != nil {
				return engine.Undefined(), err
			}
			data, err := webcrypto.Export(arg(args, 0).Text(), algorithm, keyOf(arg(args, 2)))
			if err != nil {
				return engine.Undefined(), cryptoError(err)
			}
			return a.vm.Bytes(data), nil
		},
		"sameBytes": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return engine.Bool(subtle.ConstantTimeCompare(dataOf(arg(args, 0)), dataOf(arg(args, 1))) == 1), nil
		},
	}
}

func dataOf(v engine.Value) []byte {
	data, _ := v.Data()
	return data
}

// compute returns the result of work as an ArrayBuffer. If slow is set, work runs on another
// goroutine and compute returns a promise instead.
func (a cryptoAPI) compute(slow bool, work func() ([]byte, error)) (engine.Value, error) {
	return a.computeValue(slow, func() (func() engine.Value, error) {
		data, err := work()
		return func() engine.Value { return a.vm.Bytes(data) }, err
	})
}

func (a cryptoAPI) computeValue(slow bool, work func() (func() engine.Value, error)) (engine.Value, error) {
	if !slow {
		result, err := work()
		if err != nil {
			return engine.Undefined(), cryptoError(err)
		}
		return result(), nil
	}
	return a.runAsync(func(context.Context) (func() (engine.Value, error), error) {
		result, err := work()
		if err != nil {
			return nil, cryptoError(err)
		}
		return func() (engine.Value, error) { return result(), nil }, nil
	})
}

func cryptoError(err error) error {
	if known, ok := errors.AsType[*webcrypto.Error](err); ok {
		return &engine.Error{Name: known.Name, Message: known.Message}
	}
	return err
}

// withKey wraps f in a host function that takes an algorithm, a key and data.
func (a cryptoAPI) withKey(f func(webcrypto.Algorithm, *webcrypto.Key, []byte) ([]byte, error)) engine.HostFunction {
	return func(_ engine.Value, args []engine.Value) (engine.Value, error) {
		algorithm, err := a.algorithm(arg(args, 0))
		if err != nil {
			return engine.Undefined(), err
		}
		key, data := keyOf(arg(args, 1)), dataOf(arg(args, 2))
		return a.compute(len(data) > maxInlineBytes, func() ([]byte, error) { return f(algorithm, key, data) })
	}
}

func (a cryptoAPI) verify(_ engine.Value, args []engine.Value) (engine.Value, error) {
	algorithm, err := a.algorithm(arg(args, 0))
	if err != nil {
		return engine.Undefined(), err
	}
	key, data, signature := keyOf(arg(args, 1)), dataOf(arg(args, 2)), dataOf(arg(args, 3))
	return a.computeValue(len(data) > maxInlineBytes, func() (func() engine.Value, error) {
		ok, err := webcrypto.Verify(algorithm, key, signature, data)
		return func() engine.Value { return engine.Bool(ok) }, err
	})
}

// maxInlineIterations is the most PBKDF2 iterations that run within the turn (about 0.2 ms).
const maxInlineIterations = 1000

func (a cryptoAPI) derive(_ engine.Value, args []engine.Value) (engine.Value, error) {
	algorithm, err := a.algorithm(arg(args, 0))
	if err != nil {
		return engine.Undefined(), err
	}
	key, length := keyOf(arg(args, 1)), int(arg(args, 2).Int())
	slow := algorithm.Iterations > maxInlineIterations || length/8+len(algorithm.Salt)+len(algorithm.Data) > maxInlineBytes
	return a.compute(slow, func() ([]byte, error) {
		return webcrypto.DeriveBits(algorithm, key, length)
	})
}

func (a cryptoAPI) generateKey(_ engine.Value, args []engine.Value) (engine.Value, error) {
	algorithm, err := a.algorithm(arg(args, 0))
	if err != nil {
		return engine.Undefined(), err
	}
	isRSA := len(algorithm.Name) > 3 && algorithm.Name[:3] == "RSA"
	return a.computeValue(isRSA, func() (func() engine.Value, error) {
		key, public, err := webcrypto.Generate(algorithm)
		return func() engine.Value {
			if public == nil {
				return a.vm.Array(a.keyValue(key))
			}
			return a.vm.Array(a.keyValue(key), a.keyValue(public))
		}, err
	})
}

// keyValue returns [handle, kind, bits], from which the prelude creates a CryptoKey.
func (a cryptoAPI) keyValue(key *webcrypto.Key) engine.Value {
	return a.vm.Array(keyHandle(a.vm, key), a.vm.String(key.Kind), engine.Number(float64(key.Bits)))
}

func keyHandle(vm *engine.VM, key *webcrypto.Key) engine.Value {
	return vm.Handle(key, func(engine.Value, []engine.Value) (engine.Value, error) { return engine.Undefined(), nil })
}

func keyOf(handle engine.Value) *webcrypto.Key {
	key, _ := handle.HandleData().(*webcrypto.Key)
	if key == nil {
		return &webcrypto.Key{} // every algorithm rejects an empty key
	}
	return key
}

// algorithm converts the result of the prelude's normalizeAlgorithm, which has no getters.
func (a cryptoAPI) algorithm(v engine.Value) (webcrypto.Algorithm, error) {
	var result webcrypto.Algorithm
	for name, set := range map[string]func(engine.Value){
		"name":       func(v engine.Value) { result.Name = v.Text() },
		"hash":       func(v engine.Value) { result.Hash = v.Text() },
		"curve":      func(v engine.Value) { result.Curve = v.Text() },
		"iv":         func(v engine.Value) { result.IV = dataOf(v) },
		"data":       func(v engine.Value) { result.Data = dataOf(v) },
		"salt":       func(v engine.Value) { result.Salt = dataOf(v) },
		"length":     func(v engine.Value) { result.Length = int(v.Int()) },
		"iterations": func(v engine.Value) { result.Iterations = int(v.Int()) },
		"saltLength": func(v engine.Value) { result.SaltLength = int(v.Int()) },
		"public":     func(v engine.Value) { result.Public = keyOf(v) },
	} {
		value, err := v.Get(name)
		if err != nil {
			return result, err
		}
		if !value.IsUndefined() {
			set(value)
		}
		value.Free()
	}
	return result, nil
}
