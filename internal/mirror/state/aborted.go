package state

import (
	"cmp"
	"slices"
)

// maxAborted bounds the transactions in a topic's znode.
const maxAborted = 1000

// Aborted has the transactions that were open in a topic when its copying ended.
type Aborted struct {
	Transactions []Transaction `json:"transactions"`
	Incomplete   bool          `json:"incomplete,omitempty"` // there may have been more
}

// With returns the list with more transactions, up to maxAborted in all. It ignores those of a partition that
// is listed already. It does not modify the old list, which published states share.
func (a Aborted) With(more []Transaction) Aborted {
	more = slices.DeleteFunc(slices.Clone(more), func(t Transaction) bool {
		return slices.ContainsFunc(a.Transactions, func(known Transaction) bool { return known.Partition == t.Partition })
	})
	if len(more) == 0 {
		return a
	}
	all := slices.Concat(a.Transactions, more)
	slices.SortFunc(all, func(a, b Transaction) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.FirstOffset, b.FirstOffset))
	})
	kept := min(len(all), maxAborted)
	return Aborted{all[:kept], a.Incomplete || kept < len(all)}
}

// Transaction is a transaction's part in one partition. Other producers' records may lie between its offsets.
type Transaction struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	ProducerID  int64  `json:"producer_id"` // -1: unknown
	FirstOffset int64  `json:"first_offset"`
	LastOffset  int64  `json:"last_offset"` // of all that was copied
}
