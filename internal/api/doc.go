// Package api implements the handlers of Kafka's APIs. Each API key has one file, with
// its versions, what each version added, its limits and its handler, and registers
// itself. The registry feeds dispatch, ApiVersions, the memory limits and
// docs/reference/apis.md, so they cannot drift apart.
//
// Handlers run on the connection's reading goroutine and must not block. A request
// that must wait (acks=all, a fetch's max wait) is parked and completed from another
// goroutine. One that needs ZooKeeper runs in the background, on a goroutine that
// Services.Tasks owns. State lives in the lower packages: a handler validates its input, calls
// them, and writes the response. Produce is the exception: to keep a connection's batches
// in order, it blocks while it verifies a transaction or awaits a restarted leader.
//
// The package rejects nulls in non-nullable fields, unknown versions and types, and
// whatever Apache Kafka 3.9 rejects, with Kafka's error codes. Any other error is
// logged and reaches the client as UNKNOWN_SERVER_ERROR.
//
// It writes the znodes that Kafka's brokers write: /config with /config/changes, and
// /consumers for the offsets of version 0. The controller writes topics.
//
// Work that needs no Request belongs in a package below internal/service. The files that
// register no API are the parts of a long handler, or what handlers share: decoding,
// authorization, quotas and auditing.
//
// Invariants:
//  1. Each request ends in exactly one of Request.Done, Skip or Fail.
//  2. A malformed body closes the connection and never panics. A panic in
//     background work closes only that request's connection.
//  3. Every advertised API and version is served.
//  4. The background requests of one connection run in order.
//  5. An entity's config changes atomically, and every write of a config is
//     followed by its notification.
//  6. A handler authorizes before it reveals or changes anything, and makes only
//     the checks that its registry entry declares.
//  7. An API with an Audit decodes with Request.Decode and responds with Request.Reply,
//     which record its events.
//  8. Every request between brokers that changes anything has an Audit. A client id alone
//     keeps none out of the log, and the deletion of a replica is logged whoever sends it.
package api
