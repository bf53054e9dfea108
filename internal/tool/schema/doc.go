// Package schema converts the keys and values of records to JSON and back: Avro,
// Protobuf and JSON Schema, with a Confluent-compatible schema registry or a local
// schema file. It also evaluates the filters of a record search.
//
// A framed payload names its schema in the registry:
//
//	0 int8 | schema id int32 | Protobuf only: message indexes, as zigzag varints | payload
//
// Or the record header __key_schema_id or __value_schema_id does, and the payload is bare:
//
//	1 int8 | schema GUID, 16 bytes | Protobuf only: message indexes
//
// # Invariants
//
//  1. A [Registry] contacts only the addresses of its properties. It follows no redirect,
//     and no schema can make it, or a [Load], open a URL.
//  2. Decoding is bounded: by maxPayload, maxOutput and maxDepth for a record, and by
//     maxSchema, maxReferences and registryTimeout for a schema.
//  3. A payload is decoded whole or not at all. Trailing bytes are an error.
//
// The package starts no goroutine. A Registry's lock guards its cache and is not held
// across requests.
package schema
