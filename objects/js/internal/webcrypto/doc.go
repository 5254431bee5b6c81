// Package webcrypto implements the operations of the Web Cryptography API and of node:crypto with
// Go's libraries, independently of the JavaScript engine. The caller enforces key usages and
// extractability.
package webcrypto
