package mover

import (
	"encoding/binary"
	"slices"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// CleanupTag is a tagged field of DescribeLogDirs. It is empty in a request, and an int64 in the
// response: on a directory, the bytes that await deletion; on a partition, its transient bytes.
const CleanupTag = wire.ExtensionTag + 45

// SetCleanupBytes sets a CleanupTag field, unless it would be 0.
func SetCleanupBytes(tags *kmsg.Tags, bytes int64) {
	if bytes > 0 {
		tags.Set(CleanupTag, binary.BigEndian.AppendUint64(nil, uint64(bytes)))
	}
}

func cleanupBytesIn(tags *kmsg.Tags) (bytes int64) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == CleanupTag && len(value) == 8 {
			bytes = max(0, int64(binary.BigEndian.Uint64(value)))
		}
	})
	return bytes
}

const (
	// deletionTime is how long a log that has moved is taken to keep its old space. It exceeds the
	// default of file.delete.delay.ms.
	deletionTime = 90 * time.Second
	// removalTime is how long a broker's report of pending deletions holds. It exceeds the time
	// between the automatic mode's snapshots.
	removalTime = 45 * time.Second
)

// deletions adds to the brokers' reports of the space that they are about to free. A broker omits a log
// until it learns of its move, and again while it removes the files. Kafka reports nothing.
type deletions struct {
	moved    []deletion
	reported map[directory]deletion // the largest recent report
}

type directory struct {
	broker int32
	path   string
}

type deletion struct {
	directory
	bytes   int64
	expires time.Time
}

// add records the logs that a finished move has left behind.
func (d *deletions) add(now time.Time, logs []balance.Log) {
	for _, l := range logs {
		d.moved = append(d.moved, deletion{directory{l.Broker, l.Dir}, l.Size, now.Add(deletionTime)})
	}
}

// apply raises Dir.Deleting in a snapshot. Too high a figure only delays the relief of a disk.
func (d *deletions) apply(now time.Time, c *balance.Cluster) {
	d.moved = slices.DeleteFunc(d.moved, func(e deletion) bool { return now.After(e.expires) })
	moved := map[directory]int64{}
	for _, e := range d.moved {
		moved[e.directory] += e.bytes
	}

	reported := map[directory]deletion{}
	for _, b := range c.Brokers {
		for i, dir := range b.Dirs {
			key := directory{b.ID, dir.Path}
			report := d.reported[key]
			if dir.Deleting >= report.bytes || now.After(report.expires) {
				report = deletion{key, dir.Deleting, now.Add(removalTime)}
			}
			reported[key] = report
			b.Dirs[i].Deleting = max(report.bytes, moved[key])
		}
	}
	d.reported = reported
}
