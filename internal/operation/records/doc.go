// Package records reads, decodes and searches the records of a topic, for "barnabas consume"
// and the web UI. A [Reader] fetches, a [Search] selects within partitions, and a [Query]
// runs a search over a whole topic, at once or in pieces. A [KeySearch] finds the partitions of a key.
// A [CSV] writes records as rows, with the [Fields] of their values.
// [IsRejection] and [StrongCodecs] serve the commands that write records.
//
// # Invariants
//
//  1. It joins no group, commits no offset and creates no topic.
//  2. It holds one fetch response and one decompressed batch at a time, beside the records
//     that a backward search keeps.
//  3. Offsets that could not be read are an error or a warning, never an absence of records.
//
// The package starts no goroutine. Each of its values belongs to the goroutine that uses it.
package records
