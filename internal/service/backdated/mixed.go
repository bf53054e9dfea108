package backdated

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/prose"
)

const (
	// lossDivisor gives the part of retention.ms that records must lose before they are mentioned.
	// Beside a steady producer with timestamps, they lose only the time between its records.
	lossDivisor = 10
	// checksPerRetention and minCheckInterval bound how often a log is checked.
	checksPerRetention = 2 * lossDivisor
	minCheckInterval   = time.Second

	maxPartitions = 10_000
)

// Log is what this package uses of storage.Log.
type Log interface {
	Partition() wire.TopicPartition
	Config() *config.Topic
	SegmentTimestamp(offset int64) (largest int64, found bool)
}

// MixedSegments finds records without timestamps that share a segment with an older record that has one.
// The segment expires by that timestamp, however new the others are. Its deletion leaves no trace of the
// cause, so the check follows the append. It is safe for concurrent use.
type MixedSegments struct {
	mu struct {
		sync.Mutex
		partitions map[wire.TopicPartition]*mixedPartition
		swept      time.Time
	}
}

// mixedPartition is guarded by MixedSegments.mu.
type mixedPartition struct {
	topicID wire.UUID
	checked time.Time
	early   *earlyBatch // the last one found, or nil
}

// earlyBatch is a batch without timestamps that expires before its time. It is immutable.
type earlyBatch struct {
	Batch
	offset int64
	lostMs int64 // the age of its segment's largest timestamp at its arrival
}

// NewMixedSegments returns an empty MixedSegments.
func NewMixedSegments() *MixedSegments {
	m := &MixedSegments{}
	m.mu.partitions = map[wire.TopicPartition]*mixedPartition{}
	return m
}

// Note takes a batch without timestamps that was appended at an offset. A nil MixedSegments ignores it.
func (m *MixedSegments) Note(log Log, offset int64, b Batch) {
	if m == nil || !deletesByTime(log.Config()) {
		return
	}

	if p := m.beginCheck(log, b); p != nil {
		b.ClientID = clipClientID(b.ClientID)
		m.check(p, log, offset, b)
	}
}

// beginCheck returns nil unless a check of the log is due.
func (m *MixedSegments) beginCheck(log Log, b Batch) *mixedPartition {
	m.mu.Lock()
	defer m.mu.Unlock()

	p := m.mu.partitions[log.Partition()]
	if p == nil && !m.makeRoomLocked(b.Received) {
		return nil
	}
	if p == nil || p.topicID != b.TopicID {
		p = &mixedPartition{topicID: b.TopicID}
		m.mu.partitions[log.Partition()] = p
	}

	since := b.Received.Sub(p.checked)
	if since < minCheckInterval || since.Milliseconds() < log.Config().RetentionMs/checksPerRetention {
		return nil
	}
	p.checked = b.Received
	return p
}

// makeRoomLocked reports whether another partition fits (invariant 1).
func (m *MixedSegments) makeRoomLocked(now time.Time) bool {
	if len(m.mu.partitions) >= maxPartitions && now.Sub(m.mu.swept) >= sweepInterval {
		m.mu.swept = now
		maps.DeleteFunc(m.mu.partitions, func(_ wire.TopicPartition, p *mixedPartition) bool { return now.Sub(p.checked) >= reportFor })
	}
	return len(m.mu.partitions) < maxPartitions
}

func (m *MixedSegments) check(p *mixedPartition, log Log, offset int64, b Batch) {
	m.reviseEarly(p, log)
	largest, found := log.SegmentTimestamp(offset)
	lostMs := b.Arrived - largest

	m.mu.Lock()
	defer m.mu.Unlock()
	if found && losesMuch(log.Config(), lostMs) {
		p.early = &earlyBatch{Batch: b, offset: offset, lostMs: lostMs}
	}
}

// reviseEarly returns a partition's early batch, or nil. It forgets one whose segment has since
// received a newer timestamp, because that postpones the expiry.
func (m *MixedSegments) reviseEarly(p *mixedPartition, log Log) *earlyBatch {
	m.mu.Lock()
	early := p.early
	m.mu.Unlock()
	if early == nil {
		return nil
	}

	largest, found := log.SegmentTimestamp(early.offset)

	m.mu.Lock()
	defer m.mu.Unlock()
	if p.early == early && found && !losesMuch(log.Config(), early.Arrived-largest) {
		p.early = nil
	}
	return p.early
}

// losesMuch reports whether records expire early in a segment whose largest timestamp was lostMs old at their arrival.
func losesMuch(c *config.Topic, lostMs int64) bool {
	if c.ByArrival { // the timestamp counts as time 0
		lostMs = min(lostMs, c.RetentionMs-c.ArrivalHoldMs(0, lostMs))
	}
	return deletesByTime(c) && lostMs > max(c.RetentionMs/lossDivisor, minCheckInterval.Milliseconds())
}

// Why explains the early expiry of a log's records, until an hour after their retention would have ended.
func (m *MixedSegments) Why(log Log, topicID wire.UUID) []string {
	m.mu.Lock()
	p := m.mu.partitions[log.Partition()]
	isKnown := p != nil && p.topicID == topicID
	m.mu.Unlock()
	if !isKnown {
		return nil
	}

	c, early := log.Config(), m.reviseEarly(p, log)
	if early == nil || c.LogAppendTime || !losesMuch(c, early.lostMs) {
		return nil
	}
	if (time.Since(early.Received) - reportFor).Milliseconds() > c.RetentionMs {
		return nil
	}

	lost := (time.Duration(early.lostMs) * time.Millisecond).Round(time.Second)
	return []string{fmt.Sprintf("Partition %d: client %q at %s wrote records without timestamps to a segment whose largest timestamp was %s old. "+
		"Retention deletes them with that older record, before their own retention.ms has passed. To give new records the broker's time: "+
		"barnabas configs alter --topic %s --add-config message.timestamp.type=LogAppendTime --bootstrap-server HOST:PORT",
		log.Partition().Partition, early.ClientID, early.Host, prose.Duration(lost), problem.Quote(early.Topic))}
}
