// Package clustertest runs whole clusters in tests: real nodes with an in-memory network and disks,
// in the virtual time of testing/synctest. Tests can kill, freeze and power off nodes, partition or
// degrade the network, and cover days in seconds.
//
//	func TestQuizSurvivesFailover(t *testing.T) {
//		clustertest.Run(t, 3, classes, func(t *testing.T, c *clustertest.Cluster) {
//			client := c.Client()
//			post(t, client, c.Node("a").URL()+"/objects/Quiz/friday/join")
//			c.Owner("Quiz", "friday").Kill()
//			...
//		})
//	}
//
// Real I/O does not work in virtual time. Clients must use [Cluster.Client], or [Cluster.Dial] for
// WebSockets, and classes must not use the real network.
package clustertest
