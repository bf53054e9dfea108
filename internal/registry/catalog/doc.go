// Package catalog is the state of the schema registry and its decisions. It has no
// I/O, clock, lock or goroutine.
//
// A [Catalog] changes only by applying the records of the topic _schemas, which have
// the format of Confluent's registry (records.go). A [Request] reads a catalog and
// returns a response, and the records that must be committed before it is sent. Any
// number of requests may read a catalog at once, but not during Apply.
//
// # Invariants
//
//  1. A new id is above every id that its context has had. A change that removes a
//     version also records the highest id, so that this survives compaction.
//  2. If another writer gave one id to two schemas, the id names the first, and no
//     registration or lookup returns it for the second.
//  3. Stored text is never reformatted, and is served even if it does not parse.
//     Rewriting a record keeps the fields that this package does not know. Protobuf
//     that this registry printed is served in a spelling that clients parse, with its id and GUID.
//  4. A tombstone is written for every spelling of its key that the topic has had,
//     because compaction compares bytes.
//  5. A request reveals and changes only subjects that its [Access] allows. Beside those,
//     it reveals the versions that a readable one imports, and nothing else of their subjects.
//  6. The memory budget rejects only changes that add something. Apply takes every record.
//  7. A new version of a subject by which a topic rejects records needs AlterConfigs on that topic.
//     Through an alias, that right on the target's own topic suffices, and setting an alias needs it.
package catalog
