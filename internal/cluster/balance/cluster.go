package balance

import (
	"cmp"
	"math"
	"slices"

	"barnabas/internal/protocol/wire"
)

// Cluster is a snapshot of a cluster.
type Cluster struct {
	Controller int32
	Brokers    []Broker    // by id; includes each dead broker that has a replica
	Partitions []Partition // by topic and partition
}

// Broker is a broker and its log directories.
type Broker struct {
	ID         int32
	Rack       string
	Address    string
	Alive      bool  // registered and responding
	Cordoned   bool  // no log directory accepts new replicas
	Dirs       []Dir // empty if unknown
	CanRebuild bool  // it can rebuild an offline replica in another of its directories
	Unlisted   int   // logs of partitions that the snapshot lacks

	// The replication throttles that it reports, in bytes per second; 0 for none.
	LeaderRate, FollowerRate int64

	TierProblem  string   // why its tiered storage fails or lags
	StuckLetters []string // topics whose dead letters it cannot write
}

// Dir is a log directory.
type Dir struct {
	Path     string `json:"path"`
	Total    int64  `json:"total_bytes"` // of its file system, less reserved blocks unless Kafka reports it; 0 if unknown
	Usable   int64  `json:"usable_bytes"`
	Cordoned bool   `json:"cordoned"`
	Offline  bool   `json:"offline"`
	Damaged  int    `json:"damaged_replicas,omitempty"` // that await repair
	// DamagedTopics are the topics of those.
	DamagedTopics []string `json:"damaged_topics,omitempty"`
	// FileSystem is equal for the directories of one file system. It is empty if unknown.
	FileSystem string `json:"-"`
	// Ours is set if the broker is Barnabas, whose use of disk space is known.
	Ours bool `json:"-"`
	// Deleting is the used space that its broker is about to free.
	Deleting int64 `json:"-"`
}

// UsedPercent returns how full the file system is, rounded up as by df, or 0 if that is unknown.
func (d Dir) UsedPercent() int {
	if d.Total <= 0 {
		return 0
	}
	return int(math.Ceil(100 * float64(d.Total-d.Usable) / float64(d.Total)))
}

// Partition is a partition and its logs.
type Partition struct {
	wire.TopicPartition
	Replicas []int32 // during a reassignment, its target
	Adding   []int32 // among Replicas
	Removing []int32 // not among Replicas
	ISR      []int32
	Offline  []int32 // replicas on failed log directories or dead brokers
	Leader   int32   // negative if there is none
	Size     int64   // of the leader's log, or else of the largest
	Logs     []Log

	TopicID wire.UUID // zero if unknown
	// Transient is the part of Size that retention may take away, and Rise what Size is
	// expected to regain.
	Transient, Rise int64
}

// lasting is the size that the partition keeps while retention makes it rise and fall.
func (p *Partition) lasting() int64 { return p.Size - p.Transient }

// Log is a replica's log on a live broker.
type Log struct {
	Broker int32
	Dir    string
	Size   int64
	Future bool // the copy made by a move between log directories
}

// Reassigning reports whether a reassignment is in progress.
func (p *Partition) Reassigning() bool { return len(p.Adding)+len(p.Removing) > 0 }

// On reports whether a broker has a replica, including one being added or removed.
func (p *Partition) On(broker int32) bool {
	return slices.Contains(p.Replicas, broker) || slices.Contains(p.Removing, broker)
}

// Log returns a broker's current or future log, or nil.
func (p *Partition) Log(broker int32, future bool) *Log {
	for i := range p.Logs {
		if l := &p.Logs[i]; l.Broker == broker && l.Future == future {
			return l
		}
	}
	return nil
}

// Broker returns the broker with this id, or nil.
func (c *Cluster) Broker(id int32) *Broker {
	i, ok := slices.BinarySearchFunc(c.Brokers, id, func(b Broker, id int32) int { return int(b.ID) - int(id) })
	if !ok {
		return nil
	}
	return &c.Brokers[i]
}

// Alive reports whether a broker is alive.
func (c *Cluster) Alive(id int32) bool {
	b := c.Broker(id)
	return b != nil && b.Alive
}

// Missing returns the brokers that are not alive, other than those in except.
func (c *Cluster) Missing(except []int32) (ids []int32) {
	for _, b := range c.Brokers {
		if !b.Alive && !slices.Contains(except, b.ID) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// Electing reports whether a partition is about to get a new leader: it has none that is
// alive, but a replica that is alive and in sync.
func (c *Cluster) Electing() bool {
	return slices.ContainsFunc(c.Partitions, func(p Partition) bool {
		return !c.Alive(p.Leader) && slices.ContainsFunc(Without(p.ISR, p.Offline), c.Alive)
	})
}

// Partition returns a partition, or nil.
func (c *Cluster) Partition(tp wire.TopicPartition) *Partition {
	i, ok := slices.BinarySearchFunc(c.Partitions, tp, func(p Partition, tp wire.TopicPartition) int { return ComparePartitions(p.TopicPartition, tp) })
	if !ok {
		return nil
	}
	return &c.Partitions[i]
}

// Without returns the elements of all that are not in some.
func Without(all, some []int32) (rest []int32) {
	for _, id := range all {
		if !slices.Contains(some, id) {
			rest = append(rest, id)
		}
	}
	return rest
}

// ComparePartitions orders partitions as in Cluster.Partitions.
func ComparePartitions(a, b wire.TopicPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}
