// Package chaos injects faults into a cluster under load and checks that its guarantees hold. The
// holdfast-chaos command uses it with the built-in classes. To test your own classes and workloads,
// pass them to [Main]:
//
//	func main() {
//		chaos.Main(chaos.Program{
//			Program:   cmd.Program{Name: "auction-chaos", Classes: map[string]actor.Class{"Auction": {New: newAuction}}},
//			Workloads: []workload.Workload{bids{}},
//		})
//	}
package chaos
