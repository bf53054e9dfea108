package mirror

import (
	"slices"
	"strings"
	"time"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
)

// A topic that a link takes over may have older records than its source, and a longer retention.
// It keeps both (invariant 8). A log can only lose its beginning, so such a topic follows no
// deletion at the source until its own retention agrees.

// expiryInterval is how often a partition that keeps its history applies its own retention.
const expiryInterval = 10 * time.Second

// grows reports whether a topic that keeps its history grows without limit. That is so if it holds records that
// the source has deleted although the source's retention is unlimited. An application has then deleted them, and
// the link has lifted this topic's retention too.
func (m *Manager) grows(name string, t state.TopicNode, all plan.Reports) bool {
	unlimited := func(key string) bool { return strings.HasPrefix(t.Configs[key], "-") }
	if !unlimited("retention.ms") || !unlimited("retention.bytes") {
		return false
	}
	return slices.ContainsFunc(m.partitionsOf(name, t), func(tp wire.TopicPartition) bool {
		return all[tp].Copying && all[tp].SourceStart > all[tp].Start
	})
}

func (c *partitionCopy) keepsHistory() bool {
	return c.r.agent.state().Topics[c.Topic].KeepsHistory() && !c.empty()
}

// expiredHere returns the offset below which this topic's own retention keeps nothing. That is 0 if the topic
// does not delete by retention, or its cleanup is suspended. The result is reused for expiryInterval, and so
// is the 0 after an error.
func (c *partitionCopy) expiredHere(now time.Time) (int64, error) {
	if now.Sub(c.expiryAt) < expiryInterval {
		return c.expiry, nil
	}
	c.expiryAt = now
	c.expiry = 0
	settings := c.Log().Config()
	if !settings.Delete || settings.CleanupSuspended != "" {
		return 0, nil
	}
	below, err := c.Expired()
	if err != nil {
		return 0, err
	}
	c.expiry = below
	return below, nil
}

// crossGap continues a log that keeps its history, although the source begins after its end. set
// is empty unless it was read at the source's log start offset.
func (c *partitionCopy) crossGap(chunk Chunk, set []byte, now time.Time) error {
	if len(set) == 0 && chunk.Start < chunk.End {
		c.resumeAt = chunk.Start
		return nil
	}
	if len(set) == 0 { // the source has no records, so only an empty batch can give the logs the same end
		empty := record.NewBuilder(record.BatchOptions{BaseOffset: chunk.Start - 1})
		empty.KeepLastOffset(chunk.Start - 1)
		set, _ = empty.Build() // fails only to compress
	}

	producers, err := c.Log().Producers()
	if err != nil {
		return err
	}

	// The markers of open transactions may have been in the gap. Readers would wait for them forever, so the gap
	// gets abort markers, as many as it has offsets for.
	end := c.Log().EndOffset()
	var aborts []byte
	for i, marker := range finalMarkers(producers, false, now) {
		if offset := end + int64(i); offset < record.Batch(set).BaseOffset() {
			marker.SetBaseOffset(offset)
			aborts = append(aborts, marker...)
		}
	}

	if err := c.append(slices.Concat(aborts, set), end, chunk.End, now); err != nil {
		return err
	}
	c.noteGap(end, chunk.Start)
	c.observe(chunk.End, now, true)
	return nil
}
