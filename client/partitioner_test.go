package client

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// partitioning returns the partitioner and the record as kgo receives them.
func partitioning(t *testing.T, p Partitioner, r *Record) (kgo.TopicPartitioner, *kgo.Record) {
	t.Helper()
	b, err := idleProducer(t, PartitionWith(p)).serialize(r)
	if err != nil {
		t.Fatal(err)
	}
	var s inFlightRecord
	s.fill(t.Context(), r, &b)
	return nativePartitioner(p).ForTopic(r.Topic), &s.kafka
}

func TestKeysAreHashedOverAllPartitions(t *testing.T) {
	for name, c := range map[string]struct {
		partitioner Partitioner
		record      *Record
		want        int
	}{
		"Sticky":           {Sticky(), &Record{Key: "abc"}, 479470107 % 100},
		"unserialized key": {ScalaHash(), &Record{Key: int32(-142)}, 42},
		"byte array":       {ScalaHash(), &Record{Key: []byte("hello")}, 127791473 % 100},
		"partition key":    {ScalaHash(), &Record{Key: "abc", PartitionKey: fixedHash(5)}, 5},
	} {
		topic, k := partitioning(t, c.partitioner, c.record)
		if got := topic.Partition(k, 100); got != c.want || !topic.RequiresConsistency(k) {
			t.Errorf("%s: partition %d, want %d; consistent: %t", name, got, c.want, topic.RequiresConsistency(k))
		}
		if got := c.partitioner.Partition(c.record, k.Key, 100); got != c.want {
			t.Errorf("%s, called directly: partition %d, want %d", name, got, c.want)
		}
	}
}

func TestRoundRobinAndKeylessScalaHashCycleOverPartitionsWithALeader(t *testing.T) {
	for key, p := range map[any]Partitioner{"ignored": RoundRobin(), nil: ScalaHash()} {
		topic, k := partitioning(t, p, &Record{Key: key})
		if topic.RequiresConsistency(k) {
			t.Errorf("key %v: kgo would include partitions without a leader", key)
		}
		var got []int
		for range 4 {
			got = append(got, topic.Partition(k, 3))
		}
		if !slices.Equal(got, []int{0, 1, 2, 0}) {
			t.Errorf("key %v: partitions %v", key, got)
		}
	}
}

func TestStickyChangesPartitionWithEachBatch(t *testing.T) {
	topic, k := partitioning(t, Sticky(), &Record{})
	first := topic.Partition(k, 100)
	if got := topic.Partition(k, 100); got != first {
		t.Errorf("moved from %d to %d within a batch", first, got)
	}
	topic.(kgo.TopicPartitionerOnNewBatch).OnNewBatch()
	if topic.Partition(k, 100) == first {
		t.Errorf("stayed on %d for a new batch", first)
	}
}

// countingBacklog describes one idle partition, and counts how often a partitioner looks at it.
type countingBacklog struct{ reads int }

func (b *countingBacklog) Next() (int, int64) {
	b.reads++
	return 0, 0
}

func (*countingBacklog) Rem() int { return 1 }

func TestMurmur2ChoosesByBacklogEvery64KiBWithoutAKey(t *testing.T) {
	topic, k := partitioning(t, Murmur2(), &Record{Value: make([]byte, 1000)})
	var backlog countingBacklog
	for i := range 70 {
		topic.(kgo.TopicBackupPartitioner).PartitionByBackup(k, 1, &backlog)
		if i < 60 && backlog.reads != 1 {
			t.Fatalf("%d choices for %d kB", backlog.reads, i+1)
		}
	}
	if backlog.reads != 2 {
		t.Errorf("%d choices for 70 kB", backlog.reads)
	}
}

func TestACustomPartitionerGetsTheSerializedKeyAndLocksOnlyItsTopic(t *testing.T) {
	var shared customPartitioner
	isLocked := func(topic string) bool {
		mu := shared.ForTopic(topic).(customTopic).mu
		acquired := mu.TryLock()
		if acquired {
			mu.Unlock()
		}
		return !acquired
	}
	shared.p = PartitionerFunc(func(_ *Record, key []byte, n int) int {
		if !isLocked("t") || isLocked("other") {
			t.Error("the call must lock its topic and no other")
		}
		if !slices.Equal(key, []byte{0, 7}) {
			t.Errorf("partitioner's key = %v, want [0 7]", key)
		}
		return n - 1
	})
	_, k := partitioning(t, shared.p, &Record{Key: int16(7)})
	if got := shared.ForTopic("t").Partition(k, 3); got != 2 {
		t.Errorf("partition %d, want 2", got)
	}
}
