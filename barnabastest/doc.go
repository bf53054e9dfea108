// Package barnabastest runs real brokers inside a Go test.
//
//	func TestOrders(t *testing.T) {
//		c := barnabastest.Start(t, barnabastest.WithTopic("orders", 3))
//		client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...))
//		...
//	}
//
// The brokers are those of the barnabas command. They listen on free loopback
// ports, keep their logs in a temporary directory, and share an
// in-memory ZooKeeper, or replicate one among themselves ([WithVoters]).
// Everything ends with the test. The package changes no
// process-wide state, so parallel tests can each have a cluster.
package barnabastest
