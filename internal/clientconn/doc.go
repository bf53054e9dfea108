// Package clientconn connects the commands, the web UI and the REST proxy to a cluster. A [Connector]
// opens franz-go clients from Java's client properties, a [Watch] makes a silent broker fail like a
// crashed one, and [Ask] reads from whichever broker responds. [NetworkTime] keeps short
// time limits from failing on a slow network.
//
// A Watch has one lock, and one goroutine for each broker that is in use. Each client's record of
// changes has one lock. Neither is held across I/O, or while the other is taken.
//
// Invariants:
//  1. A broker is silent only if it has sent nothing on any connection, and left a ping without a
//     response, for silenceLimit or the longer timeout that the user has set. A slow request never suffices.
//  2. A client that gets each response within pingAfter sends no ping, and opens no connection for one.
//  3. A ping carries no SASL credentials, so all users of a Watch can share it.
//  4. A Watch forgets a closed connection at once, and a broker when nobody uses it any more.
//  5. Without [AllowRepeats], a client never repeats a change whose response was lost. Records and offset
//     commits are no such changes: franz-go's options decide whether those are retried.
package clientconn
