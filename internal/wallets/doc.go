// Package wallets is a class that moves money with durable calls and named alarms, and the check that no
// money is lost or made. The chaos tool, the simulations and the benchmarks share it.
// cmd/holdfast-chaos/scriptnode/project/wallet.js is the same class in JavaScript.
package wallets
