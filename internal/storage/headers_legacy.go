package storage

import "barnabas/internal/protocol/record"

// beginsAt reports whether a batch's first offset is the given one. A compressed message before
// v2 has only its last offset in the header.
func beginsAt(b record.Batch, offset int64) (begins bool) {
	if b.Magic() >= 2 || !b.Compressed() || b.BaseOffset() <= offset {
		return b.BaseOffset() == offset
	}
	_ = b.Each(0, func(r *record.Record) error { // one that cannot be read pins nothing
		begins = r.Offset == offset
		return errBatchFound
	})
	return begins
}
