package config

import (
	"slices"

	"barnabas/internal/protocol/wire"
)

// TooLong reports whether no response can carry the entry. A sensitive value is never sent, so it may have any length.
func (e *Entry) TooLong(withSynonyms bool) bool {
	tooLong := func(s Synonym) bool {
		return len(s.Name) > wire.MaxString || s.Value != nil && len(*s.Value) > wire.MaxString
	}
	return tooLong(Synonym{Name: e.Name, Value: e.Value}) || withSynonyms && slices.ContainsFunc(e.Synonyms, tooLong)
}

// LongKeys returns the keys of this broker's properties that DescribeConfigs cannot carry.
func (b *Broker) LongKeys() []string { return longKeys(b.set, b.Describe) }

// LongTopicKeys is LongKeys for a topic's overrides.
func (b *Broker) LongTopicKeys(overrides map[string]string) []string {
	return longKeys(overrides, func(keys []string) []Entry { return b.DescribeTopic(overrides, keys) })
}

// LongGroupKeys is LongKeys for a group's overrides.
func (b *Broker) LongGroupKeys(overrides map[string]string) []string {
	return longKeys(overrides, func(keys []string) []Entry { return b.DescribeGroup(overrides, keys) })
}

// longKeys describes only the suspects, since it runs for every topic at every scrape.
func longKeys(props map[string]string, describe func(keys []string) []Entry) (keys []string) {
	var suspects []string
	for key, value := range props {
		if max(len(key), len(value)) > wire.MaxString {
			suspects = append(suspects, key)
		}
	}
	if len(suspects) == 0 {
		return nil
	}

	for _, e := range describe(suspects) {
		if e.TooLong(true) {
			keys = append(keys, e.Name)
		}
	}
	return keys
}

// fitsMessage is for a property that every Metadata response has.
var fitsMessage = Validator{fn: func(x value) string {
	if text, _ := x.(string); len(text) > wire.MaxString {
		return "Kafka's protocol carries no string above 32767 bytes"
	}
	return ""
}}
