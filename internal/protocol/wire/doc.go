// Package wire implements the primitives of Kafka's network protocol: frames, request
// and response headers, cursors over a frame, identifiers and error codes.
//
// It owns no connection and starts no goroutine. A [Reader] decodes a frame in place,
// and checks each length and array count against the remaining bytes before anything
// is allocated for it. A [Writer] appends to a slice that the caller owns.
//
// Message bodies that are not on a hot path are decoded by
// github.com/twmb/franz-go/pkg/kmsg; this package only parses their header.
//
// No string in a message exceeds [MaxString]. A Reader and [Inspect] reject a longer one, so that
// no handler needs a check of its own, and [AppendResponse] makes a response fit.
//
// Everything on the wire is big-endian. "Flexible" versions are those of KIP-482:
// compact lengths (unsigned varint of length+1, 0 for null) and tagged fields.
package wire
