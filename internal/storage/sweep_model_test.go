package storage

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
)

// sweptBatch is a batch of one record in the log of the sweep. Its index in sweptBatches is its offset.
type sweptBatch struct {
	key, value string // a marker has no key, and a tombstone no value
	producer   int64  // 0 outside a transaction
	sequence   int32
	aborted    bool
	marker     int64 // the offset at which its transaction ends
}

const (
	sweptSegment = 6  // offsets in each segment
	sweptEnd     = 34 // of the log that each operation begins with
	sweptGrown   = 38 // after the operations that append
)

// sweptBatches has overwritten keys and tombstones. Each segment ends with an aborted and a committed
// transaction, whose markers begin the next segment.
var sweptBatches = func() (batches []sweptBatch) {
	for segment := int64(0); len(batches) < sweptGrown; segment++ {
		next := (segment + 1) * sweptSegment
		for n := segment; int64(len(batches)) < next-2; n++ {
			batches = append(batches, sweptBatch{key: fmt.Sprint("k", n), value: []string{"v", ""}[n%2]})
		}

		// A producer commits after it has aborted, so that an outdated abort would hide records.
		aborted, committed := segment+2, segment+1
		batches = append(batches,
			sweptBatch{key: fmt.Sprint("k", segment), value: "aborted", producer: aborted, aborted: true, marker: next},
			sweptBatch{key: fmt.Sprint("t", segment%2), value: "committed", producer: committed, sequence: int32(min(segment, 1)), marker: next + 1},
			sweptBatch{producer: aborted, aborted: true},
			sweptBatch{producer: committed},
		)
	}
	return batches
}()

// appendSwept appends sweptBatches up to an offset.
func appendSwept(t testing.TB, l *Log, end int64) error {
	for offset := l.EndOffset(); offset < end; offset++ {
		if offset > 0 && offset%sweptSegment == 0 {
			if err := l.seal(l.segments.Active()); err != nil {
				return err
			}
		}
		if _, err := l.Append(sweptBatches[offset].request(t)); err != nil {
			return err
		}
		l.SetHighWatermark(offset + 1)
	}
	return nil
}

func (b sweptBatch) request(t testing.TB) AppendRequest {
	if b.key == "" {
		return AppendRequest{Records: control(t, b.producer, 0, !b.aborted, 1), LogAppendTime: -1, Origin: Coordinator}
	}

	o := record.BatchOptions{LeaderEpoch: -1}
	if b.producer != 0 {
		o.Transactional, o.Producer = true, &record.Producer{ID: b.producer, Sequence: b.sequence}
	}
	var value []byte
	if b.value != "" {
		value = []byte(b.value)
	}
	builder := record.NewBuilder(o)
	builder.Append(newClock().Now().UnixMilli(), []byte(b.key), value)
	set, err := builder.Build()
	must(t, err)
	return AppendRequest{Records: set, LogAppendTime: -1}
}

// sweptConfig keeps time from rolling or deleting segments, unless an operation overrides it.
var sweptConfig = []string{"retention.ms", "-1", "segment.ms", "9000000000000", "file.delete.delay.ms", "0"}

func newSweptReplica(t *testing.T) *testReplica {
	r := newTestReplica(t, sweptConfig...)
	must(t, appendSwept(t, r.l, sweptEnd))
	must(t, r.l.checkpoint())
	must(t, r.m.Checkpoint())
	return r
}

// sweepOutcome is what an operation has left.
type sweepOutcome struct {
	succeeded   bool // the operation has returned no error
	running     bool // the broker has not been restarted since
	powerLoss   bool
	diskWasFull bool // from the fault until the restart

	gone       bool // there is no log
	stray      bool // the log has been set aside
	heldFiles  int  // quarantined files that never expire
	topicID    wire.UUID
	start, end int64
	firstBase  int64
}

func (o sweepOutcome) whole() bool { return o.start == 0 && o.end == sweptEnd }

// check completes an outcome from the only log of a broker, and compares that log with sweptBatches.
func (s *sweep) check(t *testing.T, m *Manager, o sweepOutcome) {
	for _, kept := range m.KeptFiles() {
		o.heldFiles += kept.Held
	}
	logs := m.Logs()
	if o.gone = len(logs) == 0; o.gone {
		if !s.allows(o) {
			t.Errorf("outcome = %+v, which the operation must not leave", o)
		}
		return
	}

	l := logs[0]
	must(t, l.ready())
	s.repairDamage(t, m, l, o)

	o.stray, o.topicID = IsStrayTopic(l.tp.Topic), l.TopicID()
	o.start, o.end, o.firstBase = l.StartOffset(), l.EndOffset(), l.segments.First().Base
	if !s.allows(o) {
		t.Fatalf("outcome = %+v, which the operation must not leave", o)
	}

	wantSweptRecords(t, l)
	if s.setsAside {
		aside := setAsideOffsets(t, l.dir().FS())
		for offset := o.end; offset < sweptEnd; offset++ {
			if !aside[offset] {
				t.Errorf("offset %d is neither in the log nor set aside", offset)
			}
		}
	}
}

// repairDamage repairs a log. Failed reads may have passed for bad sectors, but have destroyed nothing. So
// the log gets a peer only if it was damaged to begin with, and its repair has failed.
func (s *sweep) repairDamage(t *testing.T, m *Manager, l *Log, o sweepOutcome) {
	var peers []Peer
	if s.damaged && !o.succeeded {
		peers = []Peer{s.peer}
		for _, segment := range l.segments.All() {
			must(t, l.inspect(segment.Base))
		}
	}
	if !l.Damaged() {
		return
	}

	// On a full disk, the oldest segments are deleted although the manifest cannot record that. They then
	// count as missing until no peer turns out to have them.
	outdatedManifest := s.deletesOldest && o.diskWasFull
	if peers == nil && !o.running && !outdatedManifest {
		t.Fatalf("damage = %v after a restart, want none", l.Damage())
	}

	measureFree(l.dir(), 1<<30)
	if err := m.Repair(l, peers); err != nil || l.Damaged() {
		t.Fatalf("damage = %v after a repair with error %v, want none", l.Damage(), err)
	}
}

// wantSweptRecords checks what a log serves between its start and its end.
func wantSweptRecords(t *testing.T, l *Log) {
	start, end := l.StartOffset(), l.EndOffset()
	l.SetHighWatermark(end)
	if got := int64(len(readAll(t, l, start, end, 1<<20))); got != end-start && !l.Config().Compact {
		t.Errorf("[%d, %d) has %d records, want %d", start, end, got, end-start)
	}

	stable, want := end, map[string]string{}
	for offset := start; offset < end; offset++ {
		b := sweptBatches[offset]
		if b.marker >= end {
			stable = offset
			break
		}
		if b.key != "" && !b.aborted {
			want[b.key] = fmt.Sprint(offset, " ", b.value)
		}
	}
	if got := l.LastStableOffset(); got != stable {
		t.Errorf("last stable offset of [%d, %d) = %d, want %d", start, end, got, stable)
	}

	// Compaction may have removed a tombstone.
	got := committedView(t, l)
	isTombstone := func(_, value string) bool { return strings.HasSuffix(value, " ") }
	maps.DeleteFunc(got, isTombstone)
	maps.DeleteFunc(want, isTombstone)
	if !maps.Equal(got, want) {
		t.Errorf("read_committed of [%d, %d) = %v, want %v", start, end, got, want)
	}
}
