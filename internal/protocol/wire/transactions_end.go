package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TransactionsEndTag carries the TransactionsEnd of a partition without a leader in a LeaderAndIsr
// request: the epoch (int32), then the offset (int64).
const TransactionsEndTag = ExtensionTag + 31

// TransactionsEnd is a position in a partition's log. All of its acknowledged transactional batches
// and markers lie below it, so a replica that reaches it has lost nothing of any transaction.
type TransactionsEnd struct {
	Epoch  int32 // of the record before Offset; -1 if there is none, or it has no epoch
	Offset int64
}

// SetIn adds the TransactionsEndTag.
func (e TransactionsEnd) SetIn(tags *kmsg.Tags) {
	value := binary.BigEndian.AppendUint32(nil, uint32(e.Epoch))
	tags.Set(TransactionsEndTag, binary.BigEndian.AppendUint64(value, uint64(e.Offset)))
}

// TransactionsEndIn returns the value of the TransactionsEndTag, or nil.
func TransactionsEndIn(tags *kmsg.Tags) (end *TransactionsEnd) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == TransactionsEndTag && len(value) >= 12 {
			end = &TransactionsEnd{
				Epoch:  int32(binary.BigEndian.Uint32(value)),
				Offset: int64(binary.BigEndian.Uint64(value[4:])),
			}
		}
	})
	return end
}
