package mirror

import (
	"testing"
	"time"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/protocol/wire"
)

var idlePartition = wire.TopicPartition{Topic: "orders"}

func copiedTo(end int64) plan.Report {
	return plan.Report{End: end, Copying: true}
}

func TestOnlyALargeIdleLinkRests(t *testing.T) {
	if idleInterval(50, 50) > syncInterval || configInterval(2) > syncInterval {
		t.Errorf("a small link waits %v, and %v for configs", idleInterval(50, 50), configInterval(2))
	}
	idle := func(change func(*findings)) bool {
		offsets := plan.GroupOffsets{{Group: "billing", TopicPartition: idlePartition}: {Offset: 30}}
		queue := plan.OffsetQueue{Latest: offsets, Safe: plan.Snapshot{Offsets: offsets}}
		before := &findings{offsets: offsetState{queue: queue}, reports: plan.Reports{idlePartition: copiedTo(30)}}
		f := *before
		change(&f)
		return f.idleAfter(before)
	}
	if !idle(func(*findings) {}) {
		t.Error("a link without changes is not idle")
	}
	for name, change := range map[string]func(*findings){
		"a record":  func(f *findings) { f.reports = plan.Reports{idlePartition: copiedTo(31)} },
		"a failure": func(f *findings) { f.failures = []failure{{}} },
		"a commit": func(f *findings) {
			f.offsets.queue = f.offsets.queue.Read(plan.GroupOffsets{{Group: "billing", TopicPartition: idlePartition}: {Offset: 31}}, true, time.Time{})
		},
	} {
		if idle(change) {
			t.Errorf("a link is idle despite %s", name)
		}
	}
}

func TestALinkAwaitsACutWithItsLastRecords(t *testing.T) {
	f := &findings{awaited: map[string]SourceTopic{idlePartition.Topic: {}}, reports: plan.Reports{idlePartition: copiedTo(30)}}
	if f.awaitsCut() {
		t.Error("a link without cuts awaits one")
	}
	f.offsets.cuts.latest = &plan.SourceCut{}
	for end, want := range map[int64]bool{29: true, 30: false} {
		f.offsets.queue.Safe.Ends = map[wire.TopicPartition]int64{idlePartition: end}
		if f.awaitsCut() != want {
			t.Errorf("with a cut at %d: want %t", end, want)
		}
	}
}
