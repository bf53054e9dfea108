package storage

import (
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// appendEpochs fills a log up to offset 110 with the epochs 4 (from 0), 5 (from 20)
// and 6 (from 100); the recovery point is at 50.
func appendEpochs(t *testing.T, m *Manager, l *Log) {
	t.Helper()
	for l.EndOffset() < 110 {
		epoch := int32(4)
		if end := l.EndOffset(); end >= 100 {
			epoch = 6
		} else if end >= 20 {
			epoch = 5
		}
		_, err := l.Append(AppendRequest{Records: plain(t, 2, 1000, "v"), LeaderEpoch: epoch, LogAppendTime: -1})
		must(t, err)
		if l.EndOffset() == 50 {
			must(t, l.checkpoint())
			must(t, m.Checkpoint())
		}
	}
}

// A follower that went another way is cut where the leader's epochs begin: a
// recovery that starts in the middle of an epoch must not move them up.
func TestRecoveryInTheMiddleOfAnEpochKeepsItsStart(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, topicConfig(t, "index.interval.bytes", "200"))
	appendEpochs(t, m, l)
	m.Tick(c.advance(time.Second))
	const want = "0\n3\n4 0\n5 20\n6 100\n"
	if got := string(readFile(t, mem, part+"/"+layout.EpochFile)); got != want {
		t.Fatalf("epoch file = %q, want %q", got, want)
	}
	killed := mem.CrashClone(vfs.KillProcess, nil)
	must(t, m.Close())

	m = open(t, options(t, killed, c))
	l, _ = m.Log(tp0)
	if got := entriesOf(&l.epochs); got != "[{4 0} {5 20} {6 100}]" {
		t.Errorf("epochs after recovery = %s, want [{4 0} {5 20} {6 100}]", got)
	}
	if got := l.EndOffsetForEpoch(4); got != (EpochEnd{Epoch: 4, EndOffset: 20}) {
		t.Errorf("end of epoch 4 = %+v, want epoch 4 at offset 20", got)
	}
	must(t, m.Close())
	if got := string(readFile(t, killed, part+"/"+layout.EpochFile)); got != want {
		t.Errorf("epoch file after recovery = %q, want %q", got, want)
	}
}

// Recovery leaves a segment that a gap follows to an inspection, which reads no epochs.
func TestRecoveryFindsTheEpochsOfSegmentsBeforeAGap(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, topicConfig(t))
	appendSegment := func(base int64, epoch int32) {
		must(t, l.rollTo(base))
		_, err := l.AppendFollower(batch(t, record.BatchOptions{BaseOffset: base, LeaderEpoch: epoch}, 2, 1000, "v"))
		must(t, err)
	}
	appendSegment(0, 1)
	must(t, m.Close())

	m = open(t, options(t, mem, c))
	l, _ = m.Log(tp0)
	must(t, l.ready())
	appendSegment(2, 1)
	appendSegment(4, 2)
	appendSegment(10, 3)
	killed := mem.CrashClone(vfs.KillProcess, nil)
	must(t, m.Close())

	m = open(t, options(t, killed, c))
	l, _ = m.Log(tp0)
	if got := entriesOf(&l.epochs); got != "[{1 0} {2 4} {3 10}]" {
		t.Errorf("epochs after recovery = %s, want [{1 0} {2 4} {3 10}]", got)
	}
	must(t, m.Close())
}
