package checkpoint

import (
	"slices"

	"barnabas/internal/protocol/wire"
)

// transactionsEntry, in the high watermark checkpoint, records that the log directory fsyncs its
// transactions. No topic can have this name, so Kafka drops the entry with its
// first checkpoint. It is outside the checksum, as those releases expect of such a name.
var transactionsEntry = wire.TopicPartition{Topic: "#fsync-transactions"}

// SyncsTransactions reports whether Read has found the entry, or SetSyncsTransactions has set it.
func (c *OffsetFile) SyncsTransactions() bool { return c.syncsTransactions }

// SetSyncsTransactions durably adds or removes the entry, and keeps the offsets that were read.
// After an error, the next Write makes the change.
func (c *OffsetFile) SetSyncsTransactions(on bool) error {
	if c.syncsTransactions == on {
		return nil
	}
	c.syncsTransactions = on
	c.outdated = true
	return c.Write(slices.Values(c.last), true)
}
