package queues

import (
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

const headerPrefix = "__dlq.errors."

// letter is what a record of a dead-letter topic says about its original.
type letter struct {
	offset   int64 // in the dead-letter topic
	group    string
	original kgo.Record
	defect   string // why it cannot be replayed, or ""
	sent     bool
}

// parseLetter takes the last of each header. The broker appends its own to those of the producer.
func parseLetter(r *kgo.Record) letter {
	l := letter{offset: r.Offset, original: kgo.Record{Key: r.Key, Value: r.Value}}
	fields := map[string]string{}
	for _, h := range r.Headers {
		name, isField := strings.CutPrefix(h.Key, headerPrefix)
		if !isField {
			l.original.Headers = append(l.original.Headers, h)
			continue
		}

		// The broker's headers begin with the topic, and lack copy.omitted if there is a copy.
		if name == "topic" {
			delete(fields, "copy.omitted")
		}
		fields[name] = string(h.Value)
	}

	partition, err := strconv.ParseUint(fields["partition"], 10, 31)
	l.group = fields["group"]
	l.original.Topic = fields["topic"]
	l.original.Partition = int32(partition)

	// A compacted dead-letter topic gives this key to a record that had none.
	if string(r.Key) == strings.Join([]string{l.group, fields["topic"], fields["partition"], fields["offset"]}, ":") {
		l.original.Key = nil
	}

	_, omitted := fields["copy.omitted"]
	switch {
	case l.group == "" || l.original.Topic == "" || err != nil:
		l.defect = "it lacks the headers of a dead letter"
	case omitted || r.Value == nil: // invariant 3
		l.defect = "it has no copy of the value at offset " + fields["offset"] + " of " + fields["topic"] + "-" + fields["partition"]
	}
	return l
}
