// Package interbroker holds the RPC clients that one broker uses to reach the
// others: requests to the active controller and from it, transaction markers,
// transaction verification, and the probe for whether a broker is Barnabas.
// Replica fetchers are in package replica, single connections in package peer.
//
// Each purpose has its own connection to each broker and its own lock. No lock
// is nested in another or held while waiting for the network. Client.Run owns
// the probes' goroutines; Client.Close waits for those of the verifier.
//
// Invariants:
//  1. A request to the controller is abandoned as soon as the metadata names
//     another controller.
//  2. A broker counts as Barnabas only after its current process has said so.
package interbroker
