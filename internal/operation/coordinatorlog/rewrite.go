package coordinatorlog

import (
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/topicname"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Rewrite replaces the key and value of a coordinator's record with what dump-log prints.
// It leaves the records of other topics, and those that it cannot decode, as they are.
func Rewrite(r *kgo.Record) {
	decode := DumpOffsets
	if r.Topic == topicname.Transactions {
		decode = DumpTransactions
	} else if r.Topic != topicname.Offsets {
		return
	}
	key, value, err := decode(&record.Record{Offset: r.Offset, Key: r.Key, Value: r.Value})
	if err != nil || key == nil || value == nil {
		return
	}
	r.Key = []byte(*key)
	if r.Value != nil {
		r.Value = []byte(*value)
	}
}
