// Package schema parses, prints and compares schemas in Avro, Protobuf and JSON Schema,
// and converts the keys and values of records to JSON and back. The registry, the web UI
// and the console share it. It also evaluates the filters of a record search, and
// gives brokers a [Check] of produced records. A [Column] converts the cells of a table to a field's type.
//
// [Parse], [Parsed] and [Incompatibilities] do no I/O. [Load] reads a local schema file,
// and [Registry] is a client of any registry with Confluent's API.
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
//  2. Parsing, comparing, decoding and encoding are bounded by the constants of limits.go.
//     Input is measured before a library, which has no such bounds, sees it.
//  3. A payload is decoded whole or not at all, and trailing bytes are an error. Only a
//     Protobuf field that the schema lacks is left out, and [Decoded] says so.
//  4. Encoding stores the value that the JSON states, or fails. Only a float or a double
//     is rounded. What decoding prints encodes to the same value, in the same branch.
//  5. Every release prints Protobuf options alike, because a GUID is a digest of the text.
//     [RepairProtobuf] and [Parsed.Portable] give them the spelling that protoc, Wire and protobufjs share.
//  6. An import with .. is followed only to a file within the [ImportPath]'s directories.
//  7. An id is looked up with its subject, and a reference in the context of its schema.
//     If the registry shows that the id may stand for another schema, [Decoded] says so.
//  8. An import has the subject that every release gives it, since ACLs name that. A JSON Schema
//     gets another only after that subject has rejected it, and keeps it from then on.
//  9. A [Check] of JSON counts its steps and charges each operation by its size, so that neither load nor a
//     pause changes a verdict. Only a backtracking pattern, which cannot be counted, is charged CPU time.
//
// The package starts no goroutine, but the library of backtracking patterns runs a clock while
// they are in use. A Registry's lock guards its cache and is not held
// across requests.
//
// # Compared with Java Avro
//
// Verdicts and stored text equal those of Java Avro 1.12.2 on 4,000 generated pairs. Unlike
// Java, this package requires a name to be defined before its use, and gives a verdict
// where a field's name and aliases match the writer's more than once.
//
// # Tests
//
// protoc, Wire and protobufjs are the oracles for Protobuf, in test/features/registry. Another validator
// checks our own on generated JSON Schemas, and tries to disprove that they are compatible. Java Avro is the oracle for Avro:
// go test -tags soak ./internal/schema checks the recorded
// verdicts and 50,000 new pairs, and -update records again.
package schema
