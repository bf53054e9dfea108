package storage

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

const (
	rollCheckInterval = 5 * time.Second
	tenMiB            = "10485760"
	lowDiskFree       = 80 << 20
)

// rollPolicy is a RetentionPolicy whose results a test sets.
type rollPolicy struct {
	unlimited
	follows, wrongClock bool
}

func (p *rollPolicy) Follows(*Log) bool          { return p.follows }
func (p *rollPolicy) TrustsClock(time.Time) bool { return !p.wrongClock }

// rollingLog has default segments, on a broker with log.roll.by.retention.enable and a check every 5 s.
type rollingLog struct {
	*testReplica
	o         Options
	disk      *smallDisk
	policy    rollPolicy
	backupLag time.Duration
	noFiles   bool // creating a segment fails with ENOSPC
}

func newRollingLog(t *testing.T, topic string, kv ...string) *rollingLog {
	r := &rollingLog{testReplica: &testReplica{t: t, fs: vfs.NewMem(), c: newClock()}}
	r.disk = &smallDisk{FS: vfs.NewFaulty(r.fs, func(op vfs.Op, name string, _ int) error {
		if r.noFiles && op == vfs.OpOpen && strings.HasSuffix(name, layout.LogSuffix) {
			return syscall.ENOSPC
		}
		return nil
	})}
	r.disk.free.Store(300 << 20)

	b, err := config.NewBroker(map[string]string{
		"broker.id": "1", config.RollByRetentionKey: "true",
		"log.retention.check.interval.ms": "5000", "log.initial.task.delay.ms": "0",
	})
	must(t, err)
	overrides := map[string]string{}
	for pair := range slices.Chunk(kv, 2) {
		overrides[pair[0]] = pair[1]
	}
	c, err := b.Topic(overrides)
	must(t, err)

	r.o = options(t, r.disk, r.c)
	r.o.Dirs = []string{"/d", "/e"}
	r.o.Config, r.o.Retention = b, &r.policy
	r.o.Topic = func(string) *config.Topic { return c }
	r.o.BackupLag = func(string) time.Duration { return r.backupLag }
	r.m = open(t, r.o)
	t.Cleanup(func() { must(t, r.m.Close()) })

	tp := wire.TopicPartition{Topic: topic}
	must(t, r.m.Prefer(tp, "/d"))
	r.l, err = r.m.Create(tp, wire.UUID{7}, c)
	must(t, err)
	return r
}

// write commits records of 1 MiB each.
func (r *rollingLog) write(n int) {
	for range n {
		appendPlain(r.t, r.l, 1, r.c.Now().UnixMilli(), strings.Repeat("x", 1<<20))
	}
	r.l.SetHighWatermark(r.l.EndOffset())
	must(r.t, r.fs.SetModTime(r.l.segments.Active().Path(), r.c.Now()))
}

func (r *rollingLog) beginTransaction() {
	keyed(r.t, r.l, record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: 1}}, r.c.Now().UnixMilli(), "open", "v")
}

func (r *rollingLog) check() { r.m.Tick(r.c.advance(rollCheckInterval)) }

// wantBases runs a retention check, and compares the base offsets of the segments.
func (r *rollingLog) wantBases(want ...int64) {
	r.t.Helper()
	r.check()
	var got []int64
	for base := range r.l.SegmentSizes {
		got = append(got, base)
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("segments begin at %v, want %v", got, want)
	}
}

func (r *rollingLog) reopen() {
	must(r.t, r.m.Close())
	r.m = open(r.t, r.o)
	r.l, _ = r.m.Log(r.l.Partition())
}

func TestTheRetentionCheckRollsASegmentThatOutgrowsTheRetention(t *testing.T) {
	bySize := []string{"retention.bytes", tenMiB}
	byTime := []string{"retention.ms", "60000"}
	for name, c := range map[string]struct {
		topic   string
		configs []string
		mib     int
		prepare func(*rollingLog)
		rolls   bool
	}{
		"by size":         {configs: bySize, mib: 8, rolls: true},
		"by time":         {configs: byTime, mib: 8, rolls: true},
		"small":           {configs: slices.Concat(bySize, byTime), mib: 7},
		"under a quarter": {configs: []string{"retention.bytes", "41943040"}, mib: 9},
		"a quarter":       {configs: []string{"retention.bytes", "41943040"}, mib: 10, rolls: true},
		"default":         {mib: 9},
		"internal":        {topic: "__consumer_offsets", configs: bySize, mib: 9},
		"schemas":         {topic: "_schemas", configs: bySize, mib: 9},
		"follower":        {configs: byTime, mib: 8, prepare: func(r *rollingLog) { r.policy.follows = true }, rolls: true},
		"wrong clock":     {configs: byTime, mib: 8, prepare: func(r *rollingLog) { r.policy.wrongClock = true }},
		"full disk":       {configs: bySize, mib: 8, prepare: func(r *rollingLog) { r.disk.free.Store(fullDiskFree) }, rolls: true},
		"exhausted disk":  {configs: bySize, mib: 8, prepare: func(r *rollingLog) { r.disk.free.Store(0) }},
		"unreadable config": {configs: bySize, mib: 8, prepare: func(r *rollingLog) {
			r.l.SetConfig(r.l.Config().SuspendCleanup("unreadable"))
		}},
		"stale config": {configs: bySize, mib: 8, prepare: func(r *rollingLog) {
			r.m.o.ConfirmConfig = func() bool { return false }
		}},
		"property off": {mib: 9, prepare: func(r *rollingLog) { r.l.SetConfig(topicConfig(r.t, bySize...)) }},
	} {
		t.Run(name, func(t *testing.T) {
			if c.topic == "" {
				c.topic = "t"
			}
			r := newRollingLog(t, c.topic, c.configs...)
			r.write(1)
			r.c.advance(time.Minute)
			r.write(c.mib - 1)
			if c.prepare != nil {
				c.prepare(r)
			}

			want := []int64{0}
			if c.rolls {
				want = append(want, int64(c.mib))
			}
			r.wantBases(want...)
			r.wantBases(want...)
			r.disk.free.Store(300 << 20)
		})
	}
}

func TestALogThatRollsByRetentionStaysNearItsLimit(t *testing.T) {
	r := newRollingLog(t, "t", "retention.bytes", tenMiB)
	for written := 3; written <= 60; written += 3 {
		r.write(3)
		r.check()
		if mib := int(r.l.Size() >> 20); mib < min(written, 10) || mib > 19 {
			t.Fatalf("size after %d MiB = %d MiB, want the retention and at most one segment more", written, mib)
		}
	}
}

func TestAnEarlyRollWithoutSpaceIsSkipped(t *testing.T) {
	r := newRollingLog(t, "t", "retention.bytes", tenMiB)
	r.write(8)
	r.check()
	r.write(10)

	r.noFiles = true
	must(t, r.l.retain(r.c.Now().UnixMilli()))
	r.noFiles = false
	if start, active := r.l.StartOffset(), r.l.segments.Active().Base; start != 8 || active != 8 {
		t.Errorf("start and active segment are at %d and %d, want 8 and 8", start, active)
	}

	r.write(1)
	r.wantBases(8, 19)
}

// expireFirst leaves a segment of the records so far and 8 MiB more, which retention.bytes would delete.
func (r *rollingLog) expireFirst() (second, end int64) {
	r.write(8)
	r.check()
	second = r.l.EndOffset()
	r.write(10)
	return second, r.l.EndOffset()
}

func TestAnEarlySegmentStaysUntilItsReadersHaveHadTheirTime(t *testing.T) {
	openTransaction := (*rollingLog).beginTransaction
	backUp := func(r *rollingLog) { r.backupLag = 5 * time.Minute }
	lowSpace := func(r *rollingLog) { r.disk.free.Store(lowDiskFree) }
	deleteRecords := func(r *rollingLog) {
		_, err := r.l.DeleteRecordsTo(r.l.segments.All()[1].Base)
		must(r.t, err)
	}
	for name, c := range map[string]struct{ hold, release func(*rollingLog) }{
		"a transaction commits":          {openTransaction, func(r *rollingLog) { mark(r.t, r.l, 1, true) }},
		"a transaction and low space":    {openTransaction, lowSpace},
		"a transaction and a deletion":   {openTransaction, deleteRecords},
		"the backup's time passes":       {backUp, func(r *rollingLog) { r.c.advance(4 * time.Minute) }},
		"a backup and low space":         {backUp, lowSpace},
		"a backup and a deletion":        {backUp, deleteRecords},
		"a backup and a file from ahead": {backUp, func(r *rollingLog) { must(r.t, r.fs.SetModTime(segmentFile(0), r.c.Now().Add(time.Hour))) }},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollingLog(t, "t", "retention.bytes", tenMiB)
			c.hold(r)
			second, end := r.expireFirst()
			r.wantBases(0, second, end)

			r.reopen()
			r.c.advance(time.Minute)
			r.wantBases(0, second, end)
			if got, want := r.l.RetentionAwaitsTransaction(), r.backupLag == 0; got != want {
				t.Errorf("retention awaits a transaction: %t, want %t", got, want)
			}

			c.release(r)
			r.wantBases(second, end)
		})
	}
}

func TestAnIdleSegmentWithOldTimestampsAwaitsTheBackup(t *testing.T) {
	r := newRollingLog(t, "t", "retention.ms", "1000")
	r.backupLag = time.Minute
	r.write(1)
	r.wantBases(0)
	r.c.advance(time.Minute)
	r.wantBases(1)
}

func TestWithoutTheEarlyRollRetentionAwaitsNoReader(t *testing.T) {
	r := newRollingLog(t, "t", "retention.bytes", tenMiB)
	r.backupLag = time.Hour
	r.beginTransaction()
	second, _ := r.expireFirst()
	r.l.SetConfig(topicConfig(t, "retention.bytes", tenMiB))
	r.wantBases(second)
}

func TestAnEarlySegmentIsDeletedOnlyBelowTheHighWatermarkAndTheLeadersStart(t *testing.T) {
	r := newRollingLog(t, "t", "retention.bytes", tenMiB)
	r.l.SetReplicated(true)
	second, end := r.expireFirst()
	r.l.SetHighWatermark(second - 1)
	r.wantBases(0, second, end)

	r.l.SetHighWatermark(end)
	r.policy.follows = true
	r.wantBases(0, second, end)
	must(t, r.l.RaiseStartOffset(second))
	r.wantBases(second, end)

	// A new leader may lack the last records before the empty segment.
	must(t, r.l.TruncateTo(end-1))
	r.write(1)
	r.wantBases(second, end)
}

func TestAProducerOutlastsItsEarlySegment(t *testing.T) {
	r := newRollingLog(t, "t", "retention.bytes", tenMiB)
	sent := batch(t, record.BatchOptions{LeaderEpoch: -1, Producer: &record.Producer{ID: 9}}, 1, r.c.Now().UnixMilli(), "v")
	send := func() AppendInfo {
		info, err := r.l.Append(AppendRequest{Records: slices.Clone(sent), LogAppendTime: -1})
		must(t, err)
		return info
	}
	send()
	second, end := r.expireFirst()
	r.wantBases(second, end)

	for range 2 {
		if info := send(); !info.Duplicate || info.FirstOffset != 0 {
			t.Errorf("the retry got %+v, want a duplicate at offset 0", info)
		}
		r.reopen()
	}
}

// A roll by an append leaves a record in the new segment. This one leaves it empty.
func TestALogThatEndsWithAnEarlyRollSurvives(t *testing.T) {
	crash := func(kind vfs.Crash) func(*rollingLog) {
		return func(r *rollingLog) {
			r.fs = r.fs.CrashClone(kind, seed(r.t))
			r.o.FS, r.o.BootID = r.fs, "another boot"
			r.reopen()
		}
	}
	for name, event := range map[string]func(*rollingLog){
		"restart":    (*rollingLog).reopen,
		"kill":       crash(vfs.KillProcess),
		"power loss": crash(vfs.LoseSome),
		"move": func(r *rollingLog) {
			must(r.t, r.m.Move(tp0, "/e"))
			r.m.Tick(r.c.Now())
			if r.l.Dir() != "/e" {
				r.t.Errorf("the log is in %s, want /e", r.l.Dir())
			}
		},
	} {
		for _, replicated := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", replicated), func(t *testing.T) {
				r := newRollingLog(t, "t", "retention.bytes", tenMiB)
				r.l.SetReplicated(replicated)
				r.write(8)
				must(t, r.l.Flush())
				must(t, r.l.retain(r.c.Now().UnixMilli()))
				if base := r.l.segments.Active().Base; base != 8 {
					t.Fatalf("the active segment is at %d, want 8", base)
				}

				event(r)
				r.write(1)
				if got := len(readAll(t, r.l, 0, r.l.EndOffset(), 2<<20)); got != 9 || r.l.Damaged() {
					t.Errorf("read %d records, want 9; damage: %v", got, r.l.Damage())
				}
			})
		}
	}
}

func TestOnlyASegmentFarBeyondTheRetentionIsAnExcess(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		configs      []string
		span, idle   time.Duration // from the first record to the last, and from then on
		full, reopen bool
		mib          int64 // 0 for none
	}{
		"by size":            {configs: []string{"retention.bytes", tenMiB}, mib: 20},
		"not loaded":         {configs: []string{"retention.bytes", tenMiB}, reopen: true, mib: 20},
		"a little":           {configs: []string{"retention.bytes", "22020096"}},
		"a little, but full": {configs: []string{"retention.bytes", "22020096"}, full: true, mib: 9},
		"small segments":     {configs: []string{"retention.bytes", tenMiB, "segment.bytes", "3000000"}, full: true},
		"by time":            {configs: []string{"retention.ms", "3600000"}, span: 3 * time.Hour, mib: 20},
		"all expired":        {configs: []string{"retention.ms", "3600000"}, span: 3 * time.Hour, idle: day},
		"the defaults":       {span: 7*day - time.Minute, idle: 7*day - time.Minute, full: true},
		"only compacted":     {configs: []string{"retention.bytes", tenMiB, "cleanup.policy", "compact"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollingLog(t, "t", c.configs...)
			r.write(1)
			r.c.advance(c.span)
			r.write(29)
			r.c.advance(c.idle)
			if c.full {
				r.disk.free.Store(fullDiskFree)
				r.l.dir().checkSpace()
			}
			if c.reopen {
				r.reopen()
			}

			excess, far := r.l.SegmentExcess()
			if far != (c.mib > 0) || far && excess.Bytes>>20 != c.mib {
				t.Errorf("excess = %d MiB, %t, want %d MiB", excess.Bytes>>20, far, c.mib)
			}
			if c.reopen && r.l.state.Load() != unloaded {
				t.Error("the idle log was loaded, want it left unloaded")
			}
		})
	}
}
