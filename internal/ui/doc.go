// Package ui is the web UI: a JSON API over a Kafka client and a ZooKeeper client,
// and the embedded ES modules that display it. It is an ordinary client, also
// when it runs inside a broker.
//
// # Invariants
//
//  1. It authenticates only with what its [Options] name, or with the password or
//     ID token of a person who has logged in. [FromBroker] passes on none of the broker's
//     credentials, JVM options or ZooKeeper settings.
//  2. Every request passes the Host check. Every API request also passes the
//     Origin check and, except to begin, renew or end a session, needs the token or one. Only
//     POST changes the cluster.
//  3. Requests to the cluster are made only for an HTTP request. The clients are
//     closed when idle, which also ends metadata refreshes and ZooKeeper pings.
//  4. One fetch response is decoded at a time, and only bounded copies of its
//     records outlive it. The exception is a single record that is being downloaded
//     or sent again. Parsing a schema and encoding a record take the same turn.
//     Beside that, maxBulkRequests may each hold a piece of a download, or one fetch of a replay.
//  5. Secrets in znodes are removed here, never in the browser.
//  6. A session's requests use only its own identity, and ZooKeeper only if its user
//     has Alter on the cluster. A broker accepted its credential within the last five
//     seconds, and does again before each change.
//  7. A session changes a subject of a registry that the [Options] name only after a broker
//     has confirmed, for that request, the right on the subject's topic. No schema is
//     deleted permanently.
//  8. Kafka Connect gets a request only for a change, and only after a broker has said that
//     the identity has Delete on the workers' group. It gets the UI's credentials, never a person's.
//  9. An action that carries the state of its preview makes that change or none. Its error says
//     that the change is not done, partly done or unknown, and "not done" is never a guess.
//
// Package [barnabas/internal/ui/signon] obtains ID tokens, and seals them for the browser.
//
// # State
//
// The server keeps only a session per browser: cursors travel in requests, and the
// browser holds the samples of its live charts. sessions has one lock, and owns an expiry
// timer for each. An identity's foundRegistry keeps the cluster's own schema
// registry for a minute, and its connectorTracker the states of Kafka Connect. [Start] begins the goroutine that accepts
// connections, and [Server.Close] ends it. Handlers wait for the goroutines that
// they start.
package ui
