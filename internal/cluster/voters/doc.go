// Package voters runs the embedded ZooKeeper for a node of any role, and connects
// the nodes of a cluster through the controller listener.
//
// A [Service] is one of three things: a standalone keeper.Server (a broker that is
// the whole cluster, or its sole voter), a quorum.Node, or a client of the voters
// (process.roles=broker). Package quorum knows nothing of Kafka, TLS or SASL; this
// package hands it authenticated streams.
//
// # The controller listener
//
// A connection speaks Kafka's protocol: ApiVersions, SaslHandshake v1,
// SaslAuthenticate, DescribeCluster, DescribeQuorum, AddRaftVoter and
// RemoveRaftVoter. One more request, with a key that Kafka does not assign, turns
// it into a byte stream:
//
//	request   header v1 (key 0x4251, version 0) | kind int8 | owner string
//	response  correlation id int32 | error string (empty: the rest and the stream follow)
//	          | cluster id string | configured cluster id string
//
// Kind 1 goes to quorum.Node.ServePeer. Kind 2 is the ZooKeeper connection of a
// broker-only node, which acts as the SASL user owner.
//
// # Goroutines and locks
//
// Each socket and each connection has a goroutine, and one publishes a voter's defaults
// for new topics at startup. With Kerberos, one keeps a ticket for every voter. Close waits
// for them. A broker-only node's ZooKeeper connection has one until it is closed.
// listener.mu and strangers.mu are leaves. credentials.mu is held while key
// stores are read, but never during a request to the KDC.
//
// # Invariants
//
//  1. A stream bypasses all ACLs, so it is granted only after the listener's
//     authentication and, with an authorizer, only to super.users. So are the
//     requests other than ApiVersions and those of SASL.
//  2. Security settings come from static properties: znodes are unavailable until
//     the peers are connected.
//  3. Connections that are not yet trusted are bounded in number, time and frame
//     size, and the oldest gives way, so idle strangers cannot lock out a peer.
//  4. A directory of a quorum never starts standalone.
//  5. A broker-only node uses no voter that names another cluster than its own.
//  6. A broker-only node leaves an unreachable voter within seconds of a request, whatever
//     the session timeout, but not one that is merely slow to commit.
package voters
