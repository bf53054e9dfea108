//go:build bench

package bench

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

// openLog makes a log directory with one partition.
func openLog(t *testing.T, dir string) (*storage.Manager, *storage.Log) {
	t.Helper()
	c, err := config.NewBroker(map[string]string{"broker.id": "1", "log.retention.ms": "-1", "log.flush.visible.topics": "none"})
	if err != nil {
		t.Fatal(err)
	}
	m, err := storage.Open(storage.Options{Dirs: []string{dir}, Config: c, BrokerID: 1, Logger: slog.New(slog.NewTextHandler(io.Discard, nil))})
	if err != nil {
		t.Fatal(err)
	}
	l, err := m.Create(wire.TopicPartition{Topic: "t"}, wire.UUID{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return m, l
}

// setOf returns a batch of about size bytes of 1 KiB records.
func setOf(t *testing.T, size int) record.Batch {
	t.Helper()
	b := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
	for i, v := range values(1024) {
		if i*1030 > size {
			break
		}
		b.Append(time.Now().UnixMilli(), nil, v)
	}
	set, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// TestAppendAgainstPwrite appends batches of 1 MiB of 1 KiB records, and after
// each of them writes its bytes to a plain file. What the writes to the file do
// not use of the process's time is the log's, its syncs too.
func TestAppendAgainstPwrite(t *testing.T) {
	const n = 1024
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	set := setOf(t, 1<<20-2000)
	var ratio, rate series
	for range rounds {
		dir := t.TempDir()
		m, l := openLog(t, filepath.Join(dir, "log"))
		f, err := vfs.OS.OpenFile(filepath.Join(dir, "plain"), os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		cool := warmMemory(t, 3*n*int64(len(set)), 3<<30)
		var plain, took time.Duration
		all := processorTime(t)
		for i := range int64(n) {
			began := time.Now()
			if _, err := l.Append(storage.AppendRequest{Records: set, LogAppendTime: -1}); err != nil {
				t.Fatal(err)
			}
			took += time.Since(began)
			before := usedBy(t, unix.RUSAGE_THREAD)
			if _, err := f.WriteAt(set, i*int64(len(set))); err != nil {
				t.Fatal(err)
			}
			plain += usedBy(t, unix.RUSAGE_THREAD) - before
		}
		all = processorTime(t) - all - cool()
		ratio = append(ratio, plain.Seconds()/(all-plain).Seconds())
		rate = append(rate, float64(n*len(set))/took.Seconds()/1e6)
		f.Close()
		m.Close()
		os.RemoveAll(dir)
	}
	fmt.Printf("%-44s %s of the speed of pwrite by processor time, %s MB/s   goal at least 0.8\n", "append of 1 MiB batches", ratio, rate)
}

func createTopicWith(t *testing.T, addr, topic string, properties map[string]*string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, properties, topic); err != nil {
		t.Fatal(err)
	}
}

// processorTime is what this process has used.
func processorTime(t *testing.T) time.Duration { return usedBy(t, unix.RUSAGE_SELF) }
