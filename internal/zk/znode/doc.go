// Package znode defines the znodes that Kafka keeps in ZooKeeper: their paths, and
// their data in every version that Kafka 0.8 to 3.9 reads and writes.
//
// It only encodes and decodes, without I/O, locks, goroutines or clocks. Writing and
// watching a znode is up to the component that owns it. Each file covers one family of
// znodes, with its path functions, struct, Encode and Decode.
//
// The data is UTF-8 JSON, decimal text or null. No reader depends on the order of JSON
// keys, but we use Kafka's order so that two trees can be compared as text.
//
// Invariants:
//
//  1. For any input, a decoder returns a value or an error that wraps
//     [ErrFormat] or [ErrVersion]. It never panics, and never allocates more
//     than a small multiple of the input size.
//  2. Unknown keys are skipped, the last of duplicate keys wins, and bytes after
//     the first JSON value are ignored, as in Kafka's parser (kafka.utils.Json
//     over Jackson).
//  3. A number with a fraction or an exponent is never accepted as an integer,
//     and one that is out of range is never truncated.
//  4. No JSON number above 2^31-1 is written below /brokers, /consumers and
//     /controller, because 0.8 clients fail on one anywhere in the data.
//     Timestamps and producer ids are therefore decimal strings.
//  5. Decoding an encoded value yields an equal value.
//
// Paths are relative to the chroot of zookeeper.connect.
package znode
