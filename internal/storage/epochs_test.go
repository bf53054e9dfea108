package storage

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/leaderepoch"
	"barnabas/internal/sys/vfs"
)

func entriesOf(e *leaderepoch.Cache) string {
	return fmt.Sprint(e.All())
}

func TestEpochEndOffsetsMatchKafka(t *testing.T) {
	var e leaderepoch.Cache
	if got := e.EndFor(0, 100); got != (EpochEnd{Epoch: -1, EndOffset: -1}) {
		t.Fatalf("end of epoch 0 in an empty cache = %+v, want epoch and offset -1", got)
	}
	e.Assign(2, 10)
	e.Assign(4, 30)
	e.Assign(4, 40) // the same epoch again
	e.Assign(7, 60)
	for _, c := range []struct {
		epoch int32
		want  EpochEnd
	}{
		{-1, EpochEnd{Epoch: -1, EndOffset: -1}},
		{0, EpochEnd{Epoch: 0, EndOffset: 10}},
		{1, EpochEnd{Epoch: 1, EndOffset: 10}},
		{2, EpochEnd{Epoch: 2, EndOffset: 30}},
		{3, EpochEnd{Epoch: 2, EndOffset: 30}},
		{4, EpochEnd{Epoch: 4, EndOffset: 60}},
		{6, EpochEnd{Epoch: 4, EndOffset: 60}},
		{7, EpochEnd{Epoch: 7, EndOffset: 100}},
		{8, EpochEnd{Epoch: -1, EndOffset: -1}},
	} {
		if got := e.EndFor(c.epoch, 100); got != c.want {
			t.Errorf("end of epoch %d: %v, expected %v", c.epoch, got, c.want)
		}
	}
	for offset, want := range map[int64]int32{0: -1, 9: -1, 10: 2, 29: 2, 30: 4, 59: 4, 60: 7, 1000: 7} {
		if got := e.ForOffset(offset); got != want {
			t.Errorf("epoch of offset %d: %d, expected %d", offset, got, want)
		}
	}
	e.TruncateFromStart(35)
	if got := entriesOf(&e); got != "[{4 35} {7 60}]" {
		t.Errorf("epochs after truncating the start = %s, want [{4 35} {7 60}]", got)
	}
	e.TruncateFromEnd(60)
	if got := entriesOf(&e); got != "[{4 35}]" {
		t.Errorf("epochs after truncating the end = %s, want [{4 35}]", got)
	}
	e.Assign(5, 70)
	e.Assign(6, 70) // epoch 5 had no records
	if got := entriesOf(&e); got != "[{4 35} {6 70}]" {
		t.Errorf("epochs after one without records = %s, want [{4 35} {6 70}]", got)
	}
	e.Assign(1, 80) // epochs restarted
	if got := entriesOf(&e); got != "[{1 80}]" {
		t.Errorf("epochs after a lower one = %s, want [{1 80}]", got)
	}
}

func TestRecoveryCorrectsOnlyEpochsThatContradictTheBatches(t *testing.T) {
	for _, c := range []struct {
		what  string
		epoch int32
		base  int64
		want  string
	}{
		{"in the middle of an epoch", 5, 50, "[{4 0} {5 20} {6 100}]"},
		{"the first batches of an epoch were compacted away", 6, 103, "[{4 0} {5 20} {6 100}]"},
		{"a newer epoch", 7, 100, "[{4 0} {5 20} {7 100}]"},
		{"a newer epoch below", 7, 50, "[{4 0} {5 20} {7 50}]"},
		{"an epoch that was cut off and not yet taken out of the file", 5, 100, "[{4 0} {5 20}]"},
		{"an epoch that the file lacks", 3, 50, "[{3 50}]"},
		{"an old format", -1, 50, "[{4 0} {5 20} {6 100}]"},
	} {
		var e leaderepoch.Cache
		must(t, e.Parse([]byte("0\n3\n4 0\n5 20\n6 100\n")))
		e.Recovered(c.epoch, c.base)
		if got := entriesOf(&e); got != c.want {
			t.Errorf("%s: %s, expected %s", c.what, got, c.want)
		}
	}
}

func TestEpochsFollowLeadersAndBatches(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, nil)
	must(t, l.AssignEpoch(0))
	send := func(epoch int32) {
		t.Helper()
		_, err := l.Append(AppendRequest{Records: plain(t, 2, 1000, "v"), LeaderEpoch: epoch, LogAppendTime: -1})
		must(t, err)
	}
	send(0)
	must(t, l.AssignEpoch(3))
	m.Tick(c.advance(time.Second))
	if got := string(readFile(t, mem, part+"/"+layout.EpochFile)); got != "0\n1\n0 0\n" {
		t.Fatalf("epochs are in the file after a moment, those without records are not: %q", got)
	}
	send(3)
	m.Tick(c.advance(time.Second))
	if got := string(readFile(t, mem, part+"/"+layout.EpochFile)); got != "0\n2\n0 0\n3 2\n" {
		t.Fatalf("an epoch is in the file when it has a record: %q", got)
	}
	_, err := l.AppendFollower(batch(t, record.BatchOptions{BaseOffset: 4, LeaderEpoch: 5}, 2, 1000, "v"))
	must(t, err)
	if got := entriesOf(&l.epochs); got != "[{0 0} {3 2} {5 4}]" {
		t.Fatalf("epochs after a follower's append = %s, want [{0 0} {3 2} {5 4}]", got)
	}
	killed := mem.CrashClone(vfs.KillProcess, nil)
	must(t, m.Close())
	for _, fsys := range []vfs.FS{killed, mem} {
		m = open(t, options(t, fsys, c))
		l, _ = m.Log(tp0)
		if got := l.EndOffsetForEpoch(4); got != (EpochEnd{Epoch: 3, EndOffset: 4}) || l.LatestEpoch() != 5 {
			t.Fatalf("end of epoch 4 = %+v, latest epoch = %d; want epoch 3 at offset 4, and 5", got, l.LatestEpoch())
		}
		must(t, m.Close())
	}
}

func TestEpochsAreRebuiltFromBatches(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, topicConfig(t, "segment.bytes", "300"))
	for epoch := range int32(6) {
		for range 2 {
			_, err := l.Append(AppendRequest{Records: plain(t, 2, 1000, "v"), LeaderEpoch: epoch, LogAppendTime: -1})
			must(t, err)
		}
	}
	want := entriesOf(&l.epochs)
	must(t, m.Close())
	patch(t, mem, part+"/"+layout.EpochFile, func(b []byte) []byte { return slices.Concat(b, []byte("1 0\n")) })
	m = open(t, options(t, mem, c))
	l, _ = m.Log(tp0)
	l.StartOffset()
	if got := entriesOf(&l.epochs); got != want {
		t.Fatalf("rebuilt epochs = %s, want %s", got, want)
	}
	must(t, m.Close())
}

func TestTheFirstBatchOfAnEpochIsCheckpointedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		o := options(t, mem, newClock())
		o.Manual, o.Now = false, time.Now
		m := open(t, o)
		defer m.Close()
		l := create(t, m, topicConfig(t))
		want := func(entry string) {
			t.Helper()
			synctest.Wait()
			if data, err := vfs.ReadFile(mem, filepath.Join(part, layout.EpochFile), 1<<10); !strings.HasSuffix(string(data), entry) {
				t.Errorf("the checkpoint is %q (%v), want it to end in %q", data, err, entry)
			}
		}
		_, err := l.Append(AppendRequest{Records: plain(t, 1, 1, "v"), LogAppendTime: -1, LeaderEpoch: 1})
		must(t, err)
		want("\n1 0\n")
		_, err = l.AppendFollower(batch(t, record.BatchOptions{BaseOffset: 1, LeaderEpoch: 3}, 1, 1, "v"))
		must(t, err)
		want("\n3 1\n")
	})
}
