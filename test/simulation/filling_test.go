package simulation

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The fault full-disk ends by itself. Here a topic fills disks with its own bytes, and only the
// steps of docs/recover/full-disk.md free them.

const (
	smallDiskSize = 1 << 30 // of which a broker keeps 16 MiB free
	bulkRecord    = 256 << 10
	// reliefTime is how long the operator waits for a step of the runbook to work.
	reliefTime = 45 * time.Second
)

// smallDisk is a disk of which other programs have left the broker little.
type smallDisk struct {
	capacity int64
	free     atomic.Int64 // at the broker's last statfs
}

func (d *smallDisk) measure(disk *vfs.Mem) int64 {
	free := max(d.capacity-bytesBelow(disk, "/data"), 0)
	d.free.Store(free)
	return free
}

func bytesBelow(disk *vfs.Mem, dir string) (bytes int64) {
	list, _ := disk.ReadDir(dir) // the broker may just have removed it
	for _, f := range list {
		if f.IsDir() {
			bytes += bytesBelow(disk, path.Join(dir, f.Name()))
		} else if info, err := f.Info(); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

// filling is one seed's outage.
type filling struct {
	*client
	partition wire.TopicPartition
	acks      int16
	empties   bool // the operator runs "topics empty"; otherwise it lowers retention.ms
	crashes   bool

	kept    map[int64]int // the ids of the records that only the operator may delete, by offset
	deleted int64         // the offset below which the operator has deleted them
}

//race:off writes tens of megabytes
func TestTheRunbookFreesDisksThatATopicHasFilled(t *testing.T) {
	first := readSettings(t).first
	for i := range setting(t, "FILLING_SEEDS", 4, strconv.Atoi) {
		seed := uint64(first + i)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			onIdleCluster(t, seed, func(c *client) error {
				f := &filling{
					client:    c,
					partition: wire.TopicPartition{Topic: scratchTopic},
					acks:      pick[int16](c.rng, -1, -1, 1),
					empties:   seed%2 == 0,
					crashes:   c.rng.chance(0.5),
					kept:      map[int64]int{},
				}
				return f.run()
			})
		})
	}
}

func (f *filling) run() error {
	f.w.history.add("setup", "acks %d, empties %t, crashes %t", f.acks, f.empties, f.crashes)
	f.configure("segment.ms", "3600000")
	f.configure("segment.bytes", pick(f.rng, "1073741824", "1073741824", "16777216"))
	f.shrinkDisks()

	stopOthers := f.startOthers()
	f.fill()
	err := f.free()
	wait(f.ctx, 8*time.Second) // for faults to meet the cleanup
	stopOthers()
	if err != nil {
		return err
	}
	f.w.heal()
	if err := f.finishRunbook(); err != nil {
		return err
	}
	if f.empties {
		f.eventually(f.checkKept)
	}
	f.eventually(f.deleteScratch) // the ledger does not know its records
	f.verify()
	return nil
}

func (f *filling) configure(key, value string) {
	f.eventually(func() error { return f.setConfig(scratchTopic, key, value).Err() })
}

// shrinkDisks leaves two or all of the replicas room for 22 to 28 MiB of records.
func (f *filling) shrinkDisks() {
	_, replicas := f.w.replicasOf(scratchTopic)
	spared := pick(f.rng, nil, nil, replicas[0], replicas[0], replicas[1])
	for _, m := range replicas {
		if m == spared {
			continue
		}
		disk := &smallDisk{capacity: pick[int64](f.rng, 38, 38, 40, 44) << 20}
		disk.free.Store(disk.capacity)
		m.small.Store(disk)
		f.w.history.add("fault", "%s has %d MiB of disk space", m.name, disk.capacity>>20)
	}
}

// startOthers runs the producers of other topics, and the seed's share consumers and crashes.
func (f *filling) startOthers() (stop func()) {
	ctx, cancel := context.WithCancel(f.ctx)
	var actors sync.WaitGroup
	for i, run := range []func(*client){idempotentProducer(eventsTopic), transactionalProducer} {
		c := f.w.newClient(ctx, fmt.Sprint("producer", i+1), f.rng.fork())
		actors.Go(func() {
			defer c.close()
			run(c)
		})
	}
	f.w.shares.start(ctx, f.w, f.rng, &actors)
	if f.crashes {
		f.w.faults = []fault{{"kill", kill}, {"restart", restart}, {"power-loss", powerLoss}}
		rng := f.rng.fork()
		actors.Go(func() { f.w.injectFaults(ctx, rng) })
	}
	return func() {
		cancel()
		actors.Wait()
	}
}

func (f *filling) currentLeader() int32 {
	for _, p := range f.w.tree.partitions() {
		if p.TopicPartition == f.partition {
			return p.Leader
		}
	}
	return -1
}

// fill writes until the partition has rejected records for a while, or 40 MiB.
func (f *filling) fill() {
	accepted := time.Now()
	for id := 1; id <= 160 && time.Since(accepted) < 15*time.Second; {
		b := record.NewBuilder(record.BatchOptions{})
		b.Append(time.Now().UnixMilli(), nil, make([]byte, bulkRecord), record.Header{Key: "id", Value: fmt.Append(nil, id)})
		batch, err := b.Build()
		f.w.must(err)
		topic := kmsg.ProduceRequestTopic{Topic: scratchTopic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}
		request := &kmsg.ProduceRequest{Version: 9, Acks: f.acks, TimeoutMillis: 3000, Topics: []kmsg.ProduceRequestTopic{topic}}
		r := call[*kmsg.ProduceResponse](f.client, f.currentLeader(), request)
		if r == nil || r.Topics[0].Partitions[0].ErrorCode != 0 {
			wait(f.ctx, time.Second)
			continue
		}
		id++
		accepted = time.Now()
		wait(f.ctx, 50*time.Millisecond)
	}
	if f.crashes {
		return // another leader may lack the uncommitted records
	}
	p, replicas := f.w.replicasOf(scratchTopic)
	f.w.mu.Lock()
	defer f.w.mu.Unlock()
	for _, e := range replicas[0].imageLocked().logLocked(p.partitionID) {
		f.kept[e.offset] = e.id
	}
}

// free is the runbook's step that deletes records.
func (f *filling) free() error {
	if !f.empties {
		f.configure("retention.ms", "3000")
		return nil
	}
	topic := kmsg.DeleteRecordsRequestTopic{Topic: scratchTopic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}}
	request := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: int32(requestTimeout.Milliseconds()), Topics: []kmsg.DeleteRecordsRequestTopic{topic}}
	f.w.history.add("operator", "empty the topic")
	result := noResponse
	if r := call[*kmsg.DeleteRecordsResponse](f.client, f.currentLeader(), request); r != nil {
		result = wire.Code(r.Topics[0].Partitions[0].ErrorCode)
		f.deleted = r.Topics[0].Partitions[0].LowWatermark
	}
	if result != wire.None && !f.crashes {
		return fmt.Errorf("emptying the topic: %w", result)
	}
	return nil
}

// finishRunbook takes a further step only where the runbook gives a reason for it.
func (f *filling) finishRunbook() (err error) {
	for range 4 {
		err = f.awaitRelief()
		if err == nil {
			return nil
		}
		// A producer with acks=all leaves little above the high watermark, unless a crash sets that back.
		if f.acks == -1 && !f.crashes {
			return err
		}
		if strings.Contains(f.why(scratchTopic), "min.insync.replicas=1") {
			f.configure("min.insync.replicas", "1")
			wait(f.ctx, 15*time.Second)
		}
		if err := f.free(); err != nil {
			return err
		}
	}
	return err
}

// awaitRelief waits until every disk takes writes, and every replica is in sync.
func (f *filling) awaitRelief() (err error) {
	for began := time.Now(); time.Since(began) < reliefTime; wait(f.ctx, 3*time.Second) {
		err = f.healthy()
		if reasons := f.why(scratchTopic); strings.Contains(reasons, "is almost full") {
			err = errors.New(reasons)
		}
		if err == nil {
			return nil
		}
	}
	return err
}

// checkKept checks that every replica has the records that were above the high watermark.
// In a tiered seed, the leader must serve those that precede a replica's local log.
func (f *filling) checkKept() (err error) {
	p, replicas := f.w.replicasOf(scratchTopic)
	var served view
	if f.w.remote != nil {
		served, err = f.readAll(p.partitionID, readUncommitted)
		if err != nil {
			return err
		}
	}
	f.w.mu.Lock()
	defer f.w.mu.Unlock()
	for _, m := range replicas {
		log := m.imageLocked().logLocked(p.partitionID)
		for offset, id := range f.kept {
			stored, _ := log.at(offset)
			if len(log) == 0 || offset < log[0].offset {
				stored, _ = served.log.at(offset)
			}
			if offset >= f.deleted && stored.id != id {
				return fmt.Errorf("%s lacks offset %d, although records were deleted only below %d", m.name, offset, f.deleted)
			}
		}
	}
	return nil
}
