package topicname

import "strings"

// StreamsKind says what Kafka Streams keeps in one of its internal topics.
type StreamsKind int8

// The kinds.
const (
	NotStreams  StreamsKind = iota
	Changelog               // the state of a store
	Repartition             // records between two tasks, also of a foreign-key join; Streams deletes them once processed
)

// OfStreams returns the kind of a topic whose name is like those of Kafka Streams' internal topics.
//
// A name is ambiguous if people give their own topics such names too, like "orders-changelog" or
// "news-subscription-response-topic". A caller then needs other evidence before it exempts the topic from anything.
func OfStreams(name string) (kind StreamsKind, ambiguous bool) {
	switch {
	case strings.HasSuffix(name, "-changelog"):
		return Changelog, true
	case strings.HasSuffix(name, "-repartition"), isOfUnnamedJoin(name):
		return Repartition, false
	case strings.HasSuffix(name, "-subscription-registration-topic"), strings.HasSuffix(name, "-subscription-response-topic"):
		return Repartition, true // of a foreign-key join that the application has named
	}
	return NotStreams, false
}

// isOfUnnamedJoin matches names like "app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic".
func isOfUnnamedJoin(name string) bool {
	numbered, hasSuffix := strings.CutSuffix(name, "-topic")
	stem := strings.TrimRight(numbered, "0123456789")
	if !hasSuffix || stem == numbered {
		return false
	}

	const join = "-KTABLE-FK-JOIN-SUBSCRIPTION-"
	return strings.HasSuffix(stem, join+"REGISTRATION-") || strings.HasSuffix(stem, join+"RESPONSE-")
}
