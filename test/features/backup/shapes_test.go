//go:build interop

package backup

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/record"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/raw"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// oddLog is the segment files that years of compaction and upgrades can leave, with a ledger of their records.
type oddLog struct {
	t        *testing.T
	rng      *rand.Rand
	segments map[int64][]byte // by base offset
	base     int64            // of the last segment
	start    int64
	end      int64
	ledger   []oddRecord
	open     map[int64][]int // by producer, the positions of its transaction in ledger
}

type oddRecord struct {
	offset  int64
	aborted bool
}

func (r oddRecord) value() []byte { return fmt.Append(nil, "at ", r.offset) }

func generateLog(t *testing.T, rng *rand.Rand) *oddLog {
	l := &oddLog{t: t, rng: rng, segments: map[int64][]byte{}, open: map[int64][]int{}}
	if rng.IntN(3) == 0 {
		l.skipOffsets()
		l.base = l.end
		l.start = l.end
	}

	for range rng.IntN(2) * rng.IntN(6) {
		l.addOldMessages()
		l.maybeSkipOffsets()
	}
	for range 1 + rng.IntN(12) {
		switch producer := rng.Int64N(2); rng.IntN(6) {
		case 0:
			l.addBatch(record.BatchOptions{Producer: &record.Producer{ID: 7}}, 0)
		case 1, 2:
			l.addBatch(record.BatchOptions{Producer: &record.Producer{ID: producer}, Transactional: true}, 1+rng.IntN(3))
		case 3:
			l.addMarker(producer)
		default:
			l.addBatch(record.BatchOptions{Codec: record.Codec(rng.IntN(5))}, 1+rng.IntN(3))
		}
		l.maybeSkipOffsets()
	}

	leavesOpen := rng.IntN(3) == 0
	for producer := range int64(2) {
		if !leavesOpen {
			l.addMarker(producer)
		}
	}
	l.addBatch(record.BatchOptions{}, 1)

	// The start may fall into a batch or a gap. DeleteRecords does not pass an open transaction here.
	if rng.IntN(3) == 0 && !leavesOpen {
		l.start = max(l.start, l.ledger[rng.IntN(len(l.ledger))].offset-rng.Int64N(2))
	}
	return l
}

func (l *oddLog) maybeSkipOffsets() {
	if l.rng.IntN(3) == 0 {
		l.skipOffsets()
	}
}

func (l *oddLog) skipOffsets() {
	gaps := []int64{1, 1000, math.MaxInt32 - 2, math.MaxInt32, math.MaxInt32 + 1, 3_000_000_000, 1 << 40}
	l.end += gaps[l.rng.IntN(len(gaps))]
}

// write appends entries that begin at the log's end, and end before next.
func (l *oddLog) write(set []byte, next int64) {
	overflows := next-1-l.base > math.MaxInt32
	if overflows || (len(l.segments) > 0 && l.rng.IntN(4) == 0) {
		l.base = l.end
	}
	l.segments[l.base] = append(l.segments[l.base], set...)
	l.end = next
}

func (l *oddLog) addOldMessages() {
	var messages []record.Message
	next := l.end
	for range 1 + l.rng.IntN(3) {
		r := oddRecord{offset: next}
		l.ledger = append(l.ledger, r)
		messages = append(messages, record.Message{Offset: next, Timestamp: time.Now().UnixMilli(), Key: r.value(), Value: r.value()})
		next += 1 + l.rng.Int64N(2)
	}

	set, err := record.BuildMessageSet(int8(l.rng.IntN(2)), record.Codec(l.rng.IntN(3)), messages...)
	fixture.Check(l.t, err)
	l.write(set, messages[len(messages)-1].Offset+1)
}

// addBatch adds a batch from which compaction may have removed records, or all of them.
func (l *oddLog) addBatch(o record.BatchOptions, records int) {
	o.BaseOffset = l.end
	b := record.NewBuilder(o)
	next := l.end
	for range records {
		r := oddRecord{offset: next + l.rng.Int64N(2)}
		b.AppendRecord(&record.Record{Offset: r.offset, Timestamp: time.Now().UnixMilli(), Key: r.value(), Value: r.value()})
		if o.Transactional {
			l.open[o.Producer.ID] = append(l.open[o.Producer.ID], len(l.ledger))
		}
		l.ledger = append(l.ledger, r)
		next = r.offset + 1
	}

	next = max(next, l.end+1) + l.rng.Int64N(2)
	b.KeepLastOffset(next - 1)
	batch, err := b.Build()
	fixture.Check(l.t, err)
	l.write(batch, next)
}

func (l *oddLog) addMarker(producer int64) {
	marker := coordinator.Marker{ID: producer, Commit: l.rng.IntN(2) == 0}
	for _, i := range l.open[producer] {
		l.ledger[i].aborted = !marker.Commit
	}
	delete(l.open, producer)

	batch := marker.Batch(time.Now())
	batch.SetBaseOffset(l.end)
	l.write(batch, l.end+1)
}

// plant replaces the files of a partition whose broker is stopped. An empty last segment makes all others tierable.
func (l *oddLog) plant(dir string) {
	files, err := os.ReadDir(dir)
	fixture.Check(l.t, err)
	for _, file := range files {
		if file.Name() != "partition.metadata" {
			fixture.Check(l.t, os.RemoveAll(filepath.Join(dir, file.Name())))
		}
	}

	l.segments[l.end] = nil
	for base, data := range l.segments {
		fixture.Check(l.t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%020d.log", base)), data, 0o644))
	}
}

// expected returns what readAll should. abortsOpen is for a copy that has ended the open transactions.
func (l *oddLog) expected(abortsOpen bool) (all, committed []string) {
	stable := true
	for i, r := range l.ledger {
		open := slices.Contains(l.open[0], i) || slices.Contains(l.open[1], i)
		stable = stable && (abortsOpen || !open)
		if r.offset < l.start {
			continue
		}

		text := fmt.Sprintf("%d:%s", r.offset, r.value())
		all = append(all, text)
		if stable && !open && !r.aborted {
			committed = append(committed, text)
		}
	}
	return all, committed
}

// readAll returns the records of a partition from an offset on, as a consumer of an isolation level gets them.
func readAll(t *testing.T, c *raw.Conn, topic string, partition int32, offset int64, isolation int8) (records []string, err error) {
	for {
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition = partition
		part.FetchOffset = offset
		part.PartitionMaxBytes = 1 << 20
		request := &kmsg.FetchRequest{
			Version: 11, ReplicaID: -1, MaxBytes: 1 << 20, MinBytes: 1, MaxWaitMillis: 200, SessionEpoch: -1, IsolationLevel: isolation,
			Topics: []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}},
		}
		p := raw.Do[*kmsg.FetchResponse](c, request).Topics[0].Partitions[0]
		if p.ErrorCode != 0 {
			return nil, fmt.Errorf("error code at offset %d = %d, want 0", offset, p.ErrorCode)
		}
		if offset >= p.HighWatermark || (isolation == 1 && offset >= p.LastStableOffset) {
			return records, nil
		}

		from := offset
		aborted := p.AbortedTransactions
		for batches := record.Split(p.RecordBatches); batches.Next(); {
			b := batches.Batch()
			offset = b.NextOffset()
			covers := func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
				return a.ProducerID == b.ProducerID() && a.FirstOffset < offset
			}
			if b.Control() {
				aborted = slices.DeleteFunc(aborted, covers)
			}
			if b.Control() || (b.Transactional() && slices.ContainsFunc(aborted, covers)) {
				continue
			}

			fixture.Check(t, b.Each(0, func(r *record.Record) error {
				if r.Offset >= from {
					records = append(records, fmt.Sprintf("%d:%s", r.Offset, r.Value))
				}
				return nil
			}))
		}
		if offset == from { // a gap precedes the last stable offset, or a download is slow and the caller tries again
			return records, nil
		}
	}
}

// expectLogs waits until a topic on a single broker has the records of the logs, one in each partition.
func expectLogs(t *testing.T, cluster *fixture.Cluster, topic string, logs []*oddLog, abortsOpen bool) {
	c := raw.Dial(t, cluster.Node(1).Addr)
	defer c.Close()
	for partition, l := range logs {
		all, committed := l.expected(abortsOpen)
		for isolation, want := range [][]string{all, committed} {
			cluster.Eventually(func() error {
				got, err := readAll(t, c, topic, int32(partition), l.start, int8(isolation))
				if err != nil || !slices.Equal(got, want) {
					return fmt.Errorf("%s-%d at isolation level %d = %q, %v; want %q", topic, partition, isolation, got, err, want)
				}
				return nil
			})
		}
	}
}

// tierAway has a topic tiered, and waits until the partitions without an open transaction have no local record.
func tierAway(c *fixture.Cluster, topic string, logs []*oddLog) {
	c.Run("configs alter --topic " + topic + " --add-config cleanup.policy=delete,remote.storage.enable=true,local.retention.bytes=0")
	var offsets []string
	for partition, l := range logs {
		if len(l.open) == 0 {
			offsets = append(offsets, fmt.Sprintf("%s:%d:%d", topic, partition, l.end))
		}
	}
	c.Await("get-offsets --time earliest-local --topic "+topic, offsets...)
}

func TestLogsOfOddShapesSurviveEveryCopy(t *testing.T) {
	tiering := func() []string {
		return []string{
			"remote.log.storage.system.enable=true", "rsm.config.storage.root=" + t.TempDir(),
			"remote.log.manager.task.interval.ms=200", "log.retention.ms=-1", "log.cleaner.enable=false",
		}
	}
	backupRoot := t.TempDir()
	store := []string{secret, "backup.storage.root=" + backupRoot}
	t.Parallel()
	source := fixture.Single(t, small(tiering()...)...)

	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	logs := make([]*oddLog, 12)
	if load.EveryVariant() {
		logs = make([]*oddLog, 200)
	}
	source.CreateTopic("odd", int32(len(logs)), "cleanup.policy=compact,delete")
	for partition := range logs {
		logs[partition] = generateLog(t, rng)
		source.Eventually(func() error {
			_, _, err := source.Bounds("odd", int32(partition))
			return err
		})
	}

	b := source.Node(1)
	b.Stop()
	for partition, l := range logs {
		l.plant(filepath.Join(b.Dir, fmt.Sprint("odd-", partition)))
	}
	b.Properties = append(b.Properties, store...)
	b.Restart(t)
	expectLogs(t, source, "odd", logs, false)
	for partition, l := range logs {
		if l.start > 0 {
			source.DeleteRecords("odd", int32(partition), l.start)
		}
	}

	// A backup and a link read the local log.
	from := " --from " + fixture.PropertiesFile(t, store...)
	copies := fixture.Single(t, small(tiering()...)...)
	takeSnapshot(source.User)
	source.Run("backup verify" + from)
	copies.Run("restore" + from + " --topic odd --as restored")
	expectLogs(t, copies, "restored", logs, true)
	copies.Run("mirror create --name local --topics odd --source " + source.Bootstrap)
	copies.Await("topics list", "odd")
	expectLogs(t, copies, "odd", logs, false)

	tierAway(source, "odd", logs)
	expectLogs(t, source, "odd", logs, false)

	// A new backup and a new link read the remote log.
	b.Stop()
	b.Properties = append(b.Properties, "backup.key.prefix=again/")
	b.Restart(t)
	takeSnapshot(source.User)
	from = " --from " + fixture.PropertiesFile(t, append(store, "backup.key.prefix=again/")...)
	source.Run("backup verify" + from)
	last := fixture.Single(t, small(tiering()...)...)
	last.Run("restore" + from + " --topic odd --as restored")
	expectLogs(t, last, "restored", logs, true)
	last.Run("mirror create --name remote --topics odd --source " + source.Bootstrap)
	last.Await("topics list", "odd")
	expectLogs(t, last, "odd", logs, false)
}
