package backdated

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
)

// fakeLog has a retention of 100 seconds, and reports its batches without timestamps as Produce does.
type fakeLog struct {
	mixed    *MixedSegments
	index    int32
	id       wire.UUID
	config   config.Topic
	bases    []int64
	end      int64
	largest  map[int64]int64 // by base offset
	searches int
}

func newFakeLog() *fakeLog {
	l := &fakeLog{mixed: NewMixedSegments(), config: config.Topic{Delete: true, RetentionMs: 100_000}}
	l.deleteAll()
	return l
}

func (l *fakeLog) Partition() wire.TopicPartition { return wire.TopicPartition{Partition: l.index} }
func (l *fakeLog) Config() *config.Topic          { return &l.config }

func (l *fakeLog) SegmentTimestamp(offset int64) (int64, bool) {
	l.searches++
	for _, base := range slices.Backward(l.bases) {
		if base <= offset {
			largest, found := l.largest[base]
			return largest, found
		}
	}
	return 0, false
}

func (l *fakeLog) appendWithTimestamp() {
	l.largest[l.bases[len(l.bases)-1]] = time.Now().UnixMilli()
	l.end++
}

func (l *fakeLog) appendWithout() {
	l.end++
	l.mixed.Note(l, l.end-1, Batch{TopicID: l.id, Arrived: time.Now().UnixMilli(), Received: time.Now()})
}

func (l *fakeLog) deleteAll() {
	l.bases = []int64{l.end}
	l.largest = map[int64]int64{}
}

func TestOnlyRecordsThatLoseMuchOfTheirRetentionAreExplained(t *testing.T) {
	type steps []func(*fakeLog)
	var (
		with, without, expire = (*fakeLog).appendWithTimestamp, (*fakeLog).appendWithout, (*fakeLog).deleteAll

		roll      = func(l *fakeLog) { l.bases = append(l.bases, l.end) }
		seconds   = func(*fakeLog) { <-time.After(9 * time.Second) }
		minute    = func(*fakeLog) { <-time.After(time.Minute) }
		hour      = func(*fakeLog) { <-time.After(time.Hour) }
		cure      = func(l *fakeLog) { l.config.LogAppendTime = true }
		unlimited = func(l *fakeLog) { l.config.RetentionMs = -1 }
		recreate  = func(l *fakeLog) { l.id = wire.UUID{1} }
	)
	for name, c := range map[string]struct {
		steps steps
		want  int
	}{
		"after an older record":         {steps{with, without, minute, without}, 1},
		"and their deletion":            {steps{with, minute, without, expire, minute, without}, 1},
		"a newer timestamp too late":    {steps{with, minute, without, expire, with}, 1},
		"one in the next segment":       {steps{with, minute, without, roll, with}, 1},
		"an hour later":                 {steps{with, minute, without, expire, hour}, 1},
		"an hour after their retention": {steps{with, minute, without, expire, hour, minute, minute}, 0},
		"no timestamp at all":           {steps{without, minute, without}, 0},
		"beside a steady producer":      {steps{with, seconds, without, with, seconds, without}, 0},
		"in a segment of their own":     {steps{with, roll, minute, without}, 0},
		"a newer timestamp in time":     {steps{with, minute, without, with}, 0},
		"which has since expired":       {steps{with, minute, without, with, seconds, without, expire}, 0},
		"with the broker's time":        {steps{with, minute, without, cure}, 0},
		"with unlimited retention":      {steps{with, minute, without, unlimited}, 0},
		"another topic of that name":    {steps{with, minute, without, recreate}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newFakeLog()
			for _, step := range c.steps {
				step(l)
			}
			if got := l.mixed.Why(l, l.id); len(got) != c.want {
				t.Errorf("%s: reasons = %q, want %d", name, got, c.want)
			}
		})
	}
}

func TestSearchesAndPartitionsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog()
		for range 1000 {
			l.appendWithout()
			<-time.After(100 * time.Millisecond)
		}
		if l.searches != checksPerRetention {
			t.Errorf("searches within retention.ms = %d, want %d", l.searches, checksPerRetention)
		}

		for l.index = range 2 * maxPartitions {
			l.appendWithout()
		}
		if got := len(l.mixed.mu.partitions); got != maxPartitions {
			t.Errorf("partitions kept = %d, want %d", got, maxPartitions)
		}

		<-time.After(time.Hour)
		l.appendWithout()
		if got := len(l.mixed.mu.partitions); got != 1 {
			t.Errorf("partitions kept after an hour = %d, want 1", got)
		}
	})
}

func TestRecordsWithoutTimestampsLoseNothingThatTheirArrivalKeeps(t *testing.T) {
	const hour = 3_600_000
	for name, c := range map[string]struct {
		retention, lost int64
		want            bool
	}{
		"kept for the hour, which is all of the retention": {hour, hour / 2, false},
		"kept with a backfill":                             {10 * hour, 12 * hour, false},
		"kept for less than the retention":                 {10 * hour, 2 * hour, true},
	} {
		if got := losesMuch(&config.Topic{Delete: true, ByArrival: true, RetentionMs: c.retention}, c.lost); got != c.want {
			t.Errorf("%s: reported = %t, want %t", name, got, c.want)
		}
	}
}
