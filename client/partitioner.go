package client

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Partitioner chooses the partition of a record that does not specify one.
//
// The partitioners of this package spread records as described only if the producer is given
// them directly. Their Partition method, which a wrapper would call, only hashes the key.
type Partitioner interface {
	// Partition returns 0 to n-1, n being the number of the topic's
	// partitions; another value fails the record. key is the serialized key,
	// nil for null. Calls for one topic do not overlap; those for several may.
	Partition(r *Record, key []byte, n int) int
}

// PartitionerFunc adapts a function to a Partitioner.
type PartitionerFunc func(r *Record, key []byte, n int) int

// Partition calls the function.
func (f PartitionerFunc) Partition(r *Record, key []byte, n int) int { return f(r, key, n) }

// builtin is a partitioner that knows which partitions have a leader, and when
// batches end.
type builtin struct {
	Partitioner
	native kgo.Partitioner
}

// Murmur2 is the Java producer's default since 0.8.2: murmur2 of the serialized key
// modulo the partition count. Records without a key go to one partition for 64 KiB at a time.
// It is one with a leader, preferably with few queued records (KIP-794).
func Murmur2() Partitioner {
	return builtin{PartitionerFunc(byMurmur2), kgo.UniformBytesPartitioner(64<<10, true, true, nil)}
}

func byMurmur2(_ *Record, key []byte, n int) int { return int(Murmur2Hash(key)&0x7fffffff) % n }

// Sticky is Murmur2 for records with a key. Others go to one partition until its batch
// is complete, then to a random other one (KIP-480).
func Sticky() Partitioner {
	return builtin{PartitionerFunc(byMurmur2), kgo.StickyKeyPartitioner(nil)}
}

// RoundRobin ignores keys and cycles through the partitions that have a leader
// (org.apache.kafka.clients.producer.RoundRobinPartitioner).
func RoundRobin() Partitioner {
	return builtin{PartitionerFunc(byMurmur2), kgo.RoundRobinPartitioner()}
}

// ScalaHash matches the Scala producer of 0.8 (kafka.producer.DefaultPartitioner, and
// ByteArrayPartitioner for []byte keys): the absolute value of the unserialized key's
// Java hashCode modulo the partition count; see [JavaHash]. Records without a key go
// round robin over the partitions that have a leader, whereas 0.8 sticks to a random
// one for topic.metadata.refresh.interval.ms.
//
// A Java array's hash code is its identity, so DefaultPartitioner is random for byte[]
// keys and only ByteArrayPartitioner can be matched.
func ScalaHash() Partitioner { return builtin{PartitionerFunc(byScalaHash), scalaPartitioner{}} }

func byScalaHash(r *Record, _ []byte, n int) int {
	h, err := JavaHash(partitionKey(r))
	if err != nil {
		return -1 // serialize has already rejected such a key
	}
	return int(absolute(h)) % n
}

type scalaPartitioner struct{}

func (scalaPartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return &scalaTopic{rest: kgo.RoundRobinPartitioner().ForTopic(topic)}
}

type scalaTopic struct{ rest kgo.TopicPartitioner }

// partitionKey returns the value that ScalaHash hashes, or nil.
func partitionKey(r *Record) any {
	switch {
	case !isNull(r.PartitionKey):
		return r.PartitionKey
	case !isNull(r.Key):
		return r.Key
	}
	return nil
}

// isNull is also true of a nil []byte, such as the key of a Message without one.
func isNull(key any) bool {
	b, isBytes := key.([]byte)
	return key == nil || isBytes && b == nil
}

func (t *scalaTopic) RequiresConsistency(k *kgo.Record) bool { return inFlightOf(k).keyed }

func (t *scalaTopic) Partition(k *kgo.Record, n int) int {
	if inFlightOf(k).keyed {
		return int(absolute(inFlightOf(k).hash)) % n
	}
	return t.rest.Partition(k, n)
}

// PartitionerNames maps the class names of partitioner.class to partitioners.
func PartitionerNames() map[string]Partitioner {
	const java = "org.apache.kafka.clients.producer."
	return map[string]Partitioner{
		"kafka.producer.DefaultPartitioner":   ScalaHash(),
		"kafka.producer.ByteArrayPartitioner": ScalaHash(),
		java + "internals.DefaultPartitioner": Sticky(),
		java + "internals.Partitioner":        Sticky(),
		java + "UniformStickyPartitioner":     builtin{PartitionerFunc(byMurmur2), kgo.StickyPartitioner()},
		java + "RoundRobinPartitioner":        RoundRobin(),
	}
}

// nativePartitioner adapts p for kgo. A record's explicit partition takes precedence.
func nativePartitioner(p Partitioner) kgo.Partitioner {
	if b, ok := p.(builtin); ok {
		return chosenFirst{b.native}
	}
	return chosenFirst{&customPartitioner{p: p}}
}

// customPartitioner calls the user's partitioner. A producer's two clients share it.
type customPartitioner struct {
	p     Partitioner
	locks sync.Map // a *sync.Mutex for each topic
}

func (o *customPartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	lock, _ := o.locks.LoadOrStore(topic, new(sync.Mutex))
	return customTopic{o.p, lock.(*sync.Mutex)}
}

type customTopic struct {
	p  Partitioner
	mu *sync.Mutex
}

func (customTopic) RequiresConsistency(*kgo.Record) bool { return true }

func (o customTopic) Partition(k *kgo.Record, n int) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := inFlightOf(k)
	s.viewMu.Lock()
	defer s.viewMu.Unlock()
	return o.p.Partition(s.view, k.Key, n)
}

type chosenFirst struct{ next kgo.Partitioner }

func (c chosenFirst) ForTopic(topic string) kgo.TopicPartitioner {
	next := c.next.ForTopic(topic)
	plain := chosenTopic{next}
	if backup, ok := next.(kgo.TopicBackupPartitioner); ok {
		if batches, ok := next.(kgo.TopicPartitionerOnNewBatch); ok {
			return &chosenBackupBatches{chosenBackup{plain, backup}, batches}
		}
		return &chosenBackup{plain, backup}
	}
	if batches, ok := next.(kgo.TopicPartitionerOnNewBatch); ok {
		return &chosenBatches{plain, batches}
	}
	return &plain
}

type chosenTopic struct{ next kgo.TopicPartitioner }

func (c *chosenTopic) RequiresConsistency(k *kgo.Record) bool {
	return inFlightOf(k).explicit || c.next.RequiresConsistency(k)
}

func (c *chosenTopic) Partition(k *kgo.Record, n int) int {
	if s := inFlightOf(k); s.explicit {
		return int(s.partition)
	}
	return c.next.Partition(k, n)
}

type chosenBatches struct {
	chosenTopic
	batches kgo.TopicPartitionerOnNewBatch
}

func (c *chosenBatches) OnNewBatch() { c.batches.OnNewBatch() }

type chosenBackup struct {
	chosenTopic
	backup kgo.TopicBackupPartitioner
}

func (c *chosenBackup) PartitionByBackup(k *kgo.Record, n int, iter kgo.TopicBackupIter) int {
	if s := inFlightOf(k); s.explicit {
		return int(s.partition)
	}
	return c.backup.PartitionByBackup(k, n, iter)
}

type chosenBackupBatches struct {
	chosenBackup
	batches kgo.TopicPartitionerOnNewBatch
}

func (c *chosenBackupBatches) OnNewBatch() { c.batches.OnNewBatch() }
