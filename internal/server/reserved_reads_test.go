package server

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/storage/throttle"
	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// limitedBroker is a broker whose disk calls take slots, as those of a real one do.
type limitedBroker struct {
	*harness
	limits *admission.Controller
	disks  *admission.Disks
	dir    string
}

// startLimited puts the limits above the file system of disk, which has one log directory.
func startLimited(t *testing.T, disk storage.Options) *limitedBroker {
	b := &limitedBroker{limits: admission.New(slog.New(slog.DiscardHandler)), dir: disk.Dirs[0]}
	b.disks = b.limits.Disks(disk.FS, disk.Dirs)
	disk.FS = b.disks
	b.harness = startOnStorage(t, disk, map[string]string{"log.retention.ms": "-1"}, func(o *Options) { o.Broker.Limits.Disks = b.disks })
	return b
}

// reads returns the state of the ordinary slots.
func (b *limitedBroker) reads() admission.Usage {
	all := b.limits.Usage()
	return all[slices.IndexFunc(all, func(u admission.Usage) bool { return u.Resource == "disk_reads" })]
}

// occupyReads takes ordinary slots, as slow reads would.
func (b *limitedBroker) occupyReads(slots int64) (release func()) {
	gate := b.disks.Reads(b.dir)
	for range slots {
		gate.Enter()
	}
	release = sync.OnceFunc(func() {
		for range slots {
			gate.Leave()
		}
	})
	b.tb.Cleanup(release)
	return release
}

func TestOnlyReplicationPassesTheReadsOfAReplay(t *testing.T) {
	// Each use of a partition closes the file of the other one.
	b := startLimited(t, storage.Options{Dirs: []string{t.TempDir()}, FS: vfs.OS, Manual: true, MaxOpenFiles: 1})
	id := wire.NewUUID()
	b.lead("t", id, 2, 0, []int32{1, 2, 3}, []int32{1, 2})
	producer := b.dial()
	write := func(size int) (offset int64) {
		for p := range int32(2) {
			response := producer.produce(9, "t", p, 1, set(record.None, strings.Repeat("v", size)))
			equal(t, "error of a write", response.ErrorCode, int16(0))
			offset = response.BaseOffset
		}
		return offset
	}
	request := func(replica int32, offset int64) *kmsg.FetchRequest {
		r := fetchRequest("t", id, 0, offset)
		r.ReplicaID = replica
		return r
	}
	write(10)
	now := time.Now()
	b.storage.Tick(now) // reads are verified from now on
	release := b.occupyReads(b.reads().Limit)

	// The sizes are sent from memory, by a copy, and by sendfile.
	for _, size := range []int{10, minSendfile / 2, 4 * minSendfile} {
		offset := write(size)
		equal(t, fmt.Sprint("partitions served of size ", size), len(served(t, b.dial().fetch(12, request(2, offset)))), 1)
	}

	// The first offset needs a lookup by now. The limit cuts a batch, which a pipelined fetch leaves out.
	for range 40 {
		write(2 * minSendfile)
	}
	follower := b.dial()
	first := followerFetch(2, wire.FetchPlain, 0, 0, 0, 4)
	first.Topics[0].Partitions[0].PartitionMaxBytes = 5 * minSendfile
	response := follower.fetch(12, first)
	equal(t, "partitions served after a lookup", len(served(t, response)), 1)
	response = follower.fetch(12, followerFetch(2, wire.FetchAhead, response.SessionID, 1))
	equal(t, "partitions served to a pipelined fetch", len(served(t, response)), 1)
	equal(t, "waits for an ordinary slot", b.reads().Limited, int64(0))

	// A consumer and a follower outside the ISR wait their turn.
	for i, replica := range []int32{-1, 3} {
		b.dial().send(request(replica, 0), 12)
		eventually(t, fmt.Sprint("the read of replica ", replica, " waits"), func() bool { return b.reads().Waiting == int64(i+1) })
	}
	release()

	b.storage.Tick(now.Add(2 * throttle.WarmFor))
	eventually(t, "the reads end", func() bool { return b.reads().Used == 0 })
	b.occupyReads(b.reads().Limit)
	equal(t, "partitions served after the check of a span", len(served(t, b.dial().fetch(12, request(2, 4)))), 1)
}
