package storage

import (
	"errors"
	"math"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// pass lets the time of a synctest bubble go on.
func pass(d time.Duration) { <-time.After(d) }

// running is a manager that works by itself, in the time of a synctest bubble,
// with compacted partitions. They are not cleaned for an hour.
func running(t *testing.T, fsys vfs.FS, partitions int) (*Manager, []*Log) {
	t.Helper()
	o := options(t, fsys, nil)
	o.Manual, o.Now, o.Config = false, time.Now, brokerWith(t, "log.cleaner.backoff.ms", "3600000")
	m := open(t, o)
	synctest.Wait() // the cleaner has found nothing
	var logs []*Log
	for i := range partitions {
		l, err := m.Create(wire.TopicPartition{Topic: "t", Partition: int32(i)}, wire.UUID{}, topicConfig(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0"))
		must(t, err)
		logs = append(logs, l)
	}
	return m, logs
}

// superseded appends n records of about a kilobyte of which compaction keeps the last.
func superseded(t testing.TB, l *Log, n int) {
	t.Helper()
	for range n {
		keyed(t, l, record.BatchOptions{}, l.dir().now().UnixMilli(), "k", strings.Repeat("v", 1000))
	}
	roll(t, l)
}

func TestTheCleanerTakesOtherSettingsWhileItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		held := make(chan struct{})
		m, logs := running(t, vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
			if op == vfs.OpWrite && strings.HasSuffix(name, layout.CleanedSuffix) && strings.Contains(name, "t-0") {
				<-held
			}
			return nil
		}), 3)
		defer m.Close()
		superseded(t, logs[0], 3)
		m.SetConfig(brokerWith(t, "log.cleaner.backoff.ms", "1000")) // it does not rest for the hour
		pass(2 * time.Second)
		synctest.Wait()

		superseded(t, logs[1], 3)
		pass(time.Minute)
		if logs[1].cleaned.Load() >= 0 {
			t.Error("one thread cleans two logs at once")
		}
		m.SetConfig(brokerWith(t, "log.cleaner.backoff.ms", "1000", "log.cleaner.threads", "2"))
		synctest.Wait()
		if logs[1].cleaned.Load() != 3 || logs[0].cleaned.Load() >= 0 {
			t.Errorf("cleaned offsets with a second thread = %d and %d, want the first log still uncleaned and the second at 3",
				logs[0].cleaned.Load(), logs[1].cleaned.Load())
		}
		m.SetConfig(brokerWith(t, "log.cleaner.backoff.ms", "1000"))
		synctest.Wait()
		superseded(t, logs[2], 3)
		pass(time.Minute)
		if logs[2].cleaned.Load() >= 0 {
			t.Error("the second thread did not go")
		}
		close(held)
		pass(time.Minute)
		if logs[0].cleaned.Load() != 3 || logs[2].cleaned.Load() != 3 {
			t.Errorf("cleaned offsets of the first and third logs = %d and %d, want 3 for both", logs[0].cleaned.Load(), logs[2].cleaned.Load())
		}
	})
}

// log.cleaner.io.max.bytes.per.second is for all threads together, and for what
// they read and write.
func TestTheCleanersThreadsShareOneRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, logs := running(t, vfs.NewMem(), 3)
		defer m.Close()
		const rate = 10_000
		bytes := int64(0)
		for _, l := range logs[:2] {
			superseded(t, l, 50)
			bytes += 2*l.Size() + l.Size()/50 // read for the keys, read to be copied, written
		}
		began := time.Now()
		m.SetConfig(brokerWith(t, "log.cleaner.threads", "2", "log.cleaner.io.max.bytes.per.second", "10000"))
		for logs[0].cleaned.Load() < 0 || logs[1].cleaned.Load() < 0 {
			pass(100 * time.Millisecond)
		}
		want := time.Duration(bytes) * time.Second / rate
		if took := time.Since(began); took < want-time.Second || took > want+time.Second {
			t.Errorf("%d bytes took %v, expected %v", bytes, took, want)
		}

		superseded(t, logs[2], 50)
		m.SetConfig(brokerWith(t, "log.cleaner.io.max.bytes.per.second", "1"))
		pass(time.Minute)
		if logs[2].cleaned.Load() >= 0 {
			t.Error("it was cleaned at a byte a second")
		}
		m.SetConfig(brokerWith(t))
		synctest.Wait()
		if logs[2].cleaned.Load() != 50 {
			t.Error("it waits for what was due at the old rate")
		}
	})
}

func TestTheCleanersMemoryFollowsItsSettings(t *testing.T) {
	m, l := compacted(t, newClock(), vfs.NewMem())
	defer m.Close()
	run := newCleanerRun(m.cleaner)
	for _, x := range []struct {
		threads, size, buffer, load string
		keys, chunk                 int
	}{
		{"1", "48000000", "1000", "0.5", 2_000_000, 500},
		{"2", "48000000", "1000", "0.7", 1_000_000, 250},
	} {
		m.SetConfig(brokerWith(t, "log.cleaner.threads", x.threads, "log.cleaner.dedupe.buffer.size", x.size, "log.cleaner.io.buffer.size", x.buffer, "log.cleaner.io.buffer.load.factor", x.load))
		superseded(t, l, 2)
		if !m.cleaner.once(run, m.o.Now()) {
			t.Fatal("nothing was cleaned")
		}
		if keys, load := run.keys.Limits(); keys != x.keys || run.chunk != x.chunk || load != run.cfg.Float64("log.cleaner.io.buffer.load.factor") {
			t.Errorf("%+v: %d keys of %v, %d bytes", x, keys, load, run.chunk)
		}
	}
}

// num.recovery.threads.per.data.dir is also for a stop: each log is written only
// once all are.
func TestAShutdownTakesTheThreadsThatWereSetMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		threads := 2*runtime.GOMAXPROCS(0) + 1
		var come atomic.Int64
		all := make(chan struct{})
		m, logs := running(t, vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
			if op != vfs.OpWrite || !strings.HasSuffix(name, layout.TimeIndexSuffix) {
				return nil
			}
			if come.Add(1) == int64(threads) {
				close(all)
			}
			select {
			case <-all:
				return nil
			case <-time.After(time.Hour):
				return errors.New("the other logs are not closed meanwhile")
			}
		}), threads)
		for _, l := range logs {
			appendPlain(t, l, 1, 1000, "v")
		}
		m.SetConfig(brokerWith(t, "num.recovery.threads.per.data.dir", strconv.Itoa(threads)))
		must(t, m.Close())
		if come.Load() < int64(threads) {
			t.Errorf("logs written at once = %d, want at least %d", come.Load(), threads)
		}
	})
}

// What is no rate bounds nothing: -1 means that to Apache Kafka too.
func TestARateThatIsNoneBoundsNoCleaner(t *testing.T) {
	m := open(t, options(t, vfs.NewMem(), newClock()))
	defer m.Close()
	for most, rate := range map[string]int64{"-1": math.MaxInt64, "0": math.MaxInt64, "NaN": math.MaxInt64, "1.7976931348623157E308": math.MaxInt64, "0.5": 1, "1000": 1000} {
		m.SetConfig(brokerWith(t, "log.cleaner.io.max.bytes.per.second", most))
		if m.cleaner.pace.Rate() != rate {
			t.Errorf("%s: %d bytes a second", most, m.cleaner.pace.Rate())
		}
	}
}

func TestRetentionBeginsAfterTheInitialDelay(t *testing.T) {
	c := newClock()
	o := options(t, vfs.NewMem(), c)
	var err error
	o.Config, err = config.NewBroker(map[string]string{"broker.id": "1", "log.initial.task.delay.ms": "5000"})
	must(t, err)
	m := open(t, o)
	defer m.Close()
	l := create(t, m, topicConfig(t, "retention.bytes", "1"))
	for range 2 {
		appendPlain(t, l, 1, 1000, "v")
		roll(t, l)
	}
	l.SetHighWatermark(2)
	for _, start := range []int64{0, 2} {
		m.Tick(c.advance(3 * time.Second))
		if l.StartOffset() != start {
			t.Errorf("start offset = %d, want %d", l.StartOffset(), start)
		}
	}
}
