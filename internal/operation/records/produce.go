package records

import (
	"compress/gzip"
	"errors"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// IsRejection reports whether a producer's error shows that its record is not stored. After any
// other error the outcome is unknown. acknowledged is how many of the producer's records are stored.
func IsRejection(err error, acknowledged int64) bool {
	code, _ := errors.AsType[*kerr.Error](err)
	switch code {
	case kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.CorruptMessage,
		kerr.InvalidTopicException, kerr.UnsupportedCompressionType, kerr.UnsupportedForMessageFormat:
		return true
	case kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.SaslAuthenticationFailed,
		kerr.UnknownTopicOrPartition, kerr.PolicyViolation:
		// In the middle of a run, these may be the response to the retry of a batch that was stored.
		return acknowledged == 0
	}
	return false
}

// StrongCodecs returns what to try, in order, for a copied record that is too large for its topic.
// Every consumer reads gzip, but only zstd finds repetitions that are far apart.
func StrongCodecs() []kgo.CompressionCodec {
	return []kgo.CompressionCodec{
		kgo.GzipCompression().WithLevel(gzip.BestCompression),
		kgo.ZstdCompression().WithLevel(int(zstd.SpeedBetterCompression)),
	}
}
