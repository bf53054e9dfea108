// Package restproxy writes the bodies of HTTP requests to topics. It serves the produce routes of
// Confluent's REST API, and others for webhooks and log shippers. It is an ordinary client, also
// inside a broker, so the brokers enforce ACLs and quotas.
//
// # Invariants
//
//  1. 200 means that the brokers have acknowledged every record with acks=all. A 4xx means that
//     sending the same request again cannot help. Everything else is 503.
//  2. A sender is authenticated before its body is read, and a body is decoded whole before any
//     of its records is sent.
//  3. A batch has the records of one request. Within a partition, a record is sent only after
//     those before it are stored or rejected for good.
//  4. A request that stays within its allowance is never denied memory. It may wait for its turn,
//     once, and the rest of its body stays unread meanwhile.
//  5. A password that a broker has accepted is checked again without a turn among new logins.
//  6. An authenticated request loses its connection to another only if its sender has stalled. One whose
//     sender has hung up keeps its place and its memory until it ends, so the limits cover it too.
//  7. When others lack room, old requests keep only a quarter of the connections and of the memory
//     budget, besides those whose batches are on their way. Only a stream that has old requests is
//     rejected for that. See backlog.
//  8. The proxy's own retries store no record twice. A request has a producer id to itself, a batch is
//     sent again unchanged, and other records never get a sequence that a leader may have. See lease.go.
//
// # State
//
// The verified logins, the allowances, the backlog, the idle producer ids and the memory budget each have a
// lock of their own, and all are leaves. A request's goroutine owns its records and its producer id, and waits
// for the goroutines that send them. After a second, another watches whether the request should give way, and
// ends with it. Each slow Produce request has one that watches for a new leader. A lookup of metadata or an id
// can outlive its request by metadataTimeout. [Server.Close] ends the requests and closes the clients.
package restproxy
