// Package api implements the handlers of Kafka's APIs. Each API key has one file, with
// its versions, what each version added, its limits and its handler, and registers
// itself. The registry feeds dispatch, ApiVersions, the memory limits and
// docs/reference/apis.md, so they cannot drift apart.
//
// Handlers run on the connection's reading goroutine and must not block. A request
// that must wait (acks=all, a fetch's max wait) is parked and completed from another
// goroutine. One that needs ZooKeeper runs in the background, on a goroutine that
// Services.Tasks owns. If it has many items, it preloads their znodes, or overlaps their changes
// on goroutines that it waits for. State lives in the lower packages: a handler validates its
// input, calls them, and writes the response. Produce is the exception: to keep a connection's
// batches in order, it blocks while it verifies a transaction or awaits a restarted leader.
//
// The package rejects nulls in non-nullable fields, unknown versions and types, and
// whatever Apache Kafka 3.9 rejects, with Kafka's error codes. Any other error is
// logged and reaches the client as UNKNOWN_SERVER_ERROR.
//
// It writes the znodes that Kafka's brokers write: /config with /config/changes, and
// /consumers for the offsets of version 0. The controller writes topics.
//
// Work that needs no Request belongs in a package below internal/service.
//
// # Files
//
// The file of an API key has the API's name, as in list_offsets.go. The others are the parts of a long
// handler, or what handlers share. internal/lint/lists keeps this list of them complete.
//
//	the registry        registry.go page.go
//	a request           request.go decode.go errors.go stats.go local.go
//	the broker          broker.go clock.go excluded.go features.go first_topics.go
//	authorization       access.go access_denied.go insiders.go principal.go schemas_guard.go
//	clients and quotas  clients.go throttle.go mute.go
//	auditing            audit.go audit_access.go audit_brokers.go audit_commands.go audit_groups.go
//	                    audit_replaced.go audit_routine.go audit_settings.go audit_topics.go
//	Produce             produce_append.go produce_backdated.go produce_conditional.go produce_schemas.go
//	                    produce_verify.go produce_wait.go
//	Fetch               fetch_access.go fetch_cold.go fetch_convert.go fetch_encode.go fetch_nearest.go
//	                    fetch_old.go fetch_pipeline.go fetch_read.go fetch_session.go fetch_set.go
//	                    fetch_wait.go
//	tiered topics       tier.go tier_sizes.go list_offsets_tiered.go
//	groups              group_calls.go streams_topics.go
//	share groups        share_fetch_single.go share_protocol.go share_state.go
//	transactions        txn_calls.go
//	administration      administration.go backup.go client_quotas.go delegation_tokens.go
//	                    overlap.go partition_count.go scram_credentials.go teams.go
//	configs             configs.go alter_resources.go group_configs.go
//	the cluster         control.go quorum.go
//	our own requests    commands.go balance.go damage_commands.go
//
// # Invariants
//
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
