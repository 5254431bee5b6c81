// Package webcrypto implements the operations of the Web Cryptography API with Go's standard
// library, independently of the JavaScript engine. The caller enforces key usages and
// extractability.
package webcrypto
