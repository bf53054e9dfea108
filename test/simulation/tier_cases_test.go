package simulation

import (
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/bucket/memory"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/tier"
	"barnabas/internal/tier/catalog"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// KAFKA-20732
func TestTierCountsBytesInBothTiersOnce(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.set("local.retention.ms=-2", "segment.ms=1")
		uploaded, end := x.write(20), x.write(1)
		x.until("it is uploaded", func() bool { return x.offset(latestTiered) == uploaded-1 })
		c, _ := x.store.catalog(x.p)
		x.set("retention.bytes=" + strconv.FormatInt(c.Bytes+600, 10))
		x.restart(false, x.state().Leader)
		x.expectOffsets(0, end)

		x.set("retention.bytes=" + strconv.FormatInt(c.Bytes/2, 10))
		x.until("half has expired", func() bool { return x.offset(earliest) > 0 })
		_, left := x.store.catalog(x.p)
		x.expect(len(left) > 5 && len(left) < 15, "%d of 20 segments are left", len(left))
		x.until("their objects are gone", func() bool { return len(x.store.keys(x.p, ".log")) == len(left) })
	})
}

// KAFKA-15351, and KAFKA-19599 and KAFKA-19426 for the time without a catalog.
func TestTierKeepsTheLogStartThroughARestartDuringAnOutage(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		remote := x.write(5)
		x.untilRemote()
		x.expect(x.deleteRecords(2) == wire.None, "DeleteRecords failed")
		x.fail("", "", memory.Fault{Err: errStore})
		x.restart(false, x.state().ISR...)
		electPreferred(x.client) // or the automatic election could interrupt a fetch below
		wait(x.ctx, time.Second)
		end := x.write(3)
		wait(x.ctx, 8*time.Second)
		x.untilWhy(errStore.Error())
		x.expect(x.earliest(x.p.TopicPartition) == -1, "a log start offset was made up")
		x.expect(x.deleteRecords(end) == wire.KafkaStorageError, "DeleteRecords did not fail")
		x.expect(x.deleteRecords(-1) == wire.UnknownServerError, "DeleteRecords up to the end did not fail for good")
		x.expectStorageError(2)
		local, _ := x.poll(remote, 0)
		x.expect(len(local[0].RecordBatches) > 0, "local records are not served")

		x.store.SetFaults(nil)
		x.untilRemote()
		x.expectOffsets(2, end)
	})
}

// KAFKA-15168, KAFKA-16890 and KAFKA-16511
func TestTierSegmentsOfDifferentLeadersDoNotOverlap(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.set("local.retention.ms=-2", "segment.ms=100", "segment.jitter.ms=90")
		for _, replicas := range [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}} {
			x.assign(0, replicas...)
			x.write(20)
			wait(x.ctx, 1500*time.Millisecond)
		}
		x.set("local.retention.ms=1")
		x.untilRemote()
		end := x.offset(latest)
		x.expect(int64(len(x.store.complete(x.p, nil))) == end, "the objects do not hold each record once")
		x.expectOffsets(0, end)
		x.set("retention.ms=1")
		x.until("only the catalog is left", func() bool { return len(x.store.keys(x.p, "")) == 1 })
		x.expectOffsets(end, end)
	})
}

// KAFKA-17062
func TestTierDeletesAbandonedUploads(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.fail(memory.Put, ".log", memory.Fault{Err: errStore, Late: 5 * time.Second})
		end := x.write(3)
		x.until("an upload is abandoned", func() bool { return len(x.store.keys(x.p, ".log")) > 0 })
		x.expect(x.offset(earliestLocal) == 0, "local records were deleted")
		x.store.SetFaults(nil)
		wait(x.ctx, 6*time.Second)
		x.until("nothing is wasted", func() bool { return len(x.store.waste(x.w)) == 0 })
		x.expectOffsets(0, end)
	})
}

// KAFKA-15388
func TestTierReadsAcrossTheGapsOfAFormerlyCompactedTopic(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.p = x.w.tree.id(wire.TopicPartition{Topic: compactedTopic})
		x.set("segment.bytes=600")
		end := x.write(40)
		x.until("it is compacted", func() bool { return int64(len(x.read().log)) < end/2 })
		x.set("retention.ms=-1", "cleanup.policy=delete")
		want := x.read().log
		x.set("local.retention.ms=1", "remote.storage.enable=true")
		x.untilRemote()
		x.expect(slices.Equal(x.read().log, want), "the records have changed")
		for offset := x.offset(earliest); offset < end; offset++ {
			got, _ := x.poll(offset, 0)
			_, next := decode(got[0].RecordBatches)
			x.expect(next > offset, "nothing is served from offset %d", offset)
		}
	})
}

// KAFKA-14915, and the downloads that time out and start over in Aiven's plugin.
func TestTierDownloadsInParallelAndDelaysNoLocalRead(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		for _, index := range []int32{1, 0} {
			x.p.Partition = index
			x.assign(index, 1, 2, 3)
			x.write(1 + 5*int(index))
			x.untilRemote()
		}
		x.set("local.retention.ms=-2")
		x.fail(memory.Get, ".log", memory.Fault{Delay: 3500 * time.Millisecond})
		for range 3 {
			got, _ := x.poll(0, 0, 1)
			x.expect(got[0].ErrorCode == 0 && len(got[0].RecordBatches) == 0, "during the download: %+v", got)
		}
		local := x.offset(latest)
		x.write(1)
		got, took := x.poll(local, 1, 0)
		x.expect(len(got[1].RecordBatches) > 0 && took < 50*time.Millisecond, "a local read took %v", took)
		wait(x.ctx, time.Second)
		got, _ = x.poll(0, 0, 1)
		x.expect(len(got[0].RecordBatches) > 0 && len(got[1].RecordBatches) > 0, "after the downloads: %+v", got)
	})
}

// KAFKA-16780
//
//race:off writes many segments, and TestTieredTopics runs the same code amid faults
func TestTierReadsFewIndexesOfALongLog(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.set("segment.ms=1")
		middle, at := x.write(catalog.PageSize/2), time.Now()
		end := x.write(2*catalog.PageSize - 50)
		x.untilRemote()
		x.expect(len(x.store.keys(x.p, catalog.PageSuffix)) == 1, "there is no page")
		var indexes atomic.Int32
		x.store.SetFaults(func(_ memory.Op, key string) memory.Fault {
			if strings.HasSuffix(key, catalog.IndexSuffix) {
				indexes.Add(1)
			}
			return memory.Fault{}
		})
		x.poll(0, 0)
		x.expect(x.offset(at.UnixMilli()) == middle, "the search by time misses offset %d", middle)
		x.expect(indexes.Load() <= 6, "a fetch and a search read %d indexes", indexes.Load())
		for _, start := range []int64{middle, end - 10} {
			x.expect(x.deleteRecords(start) == wire.None, "DeleteRecords failed")
			wait(x.ctx, time.Second)
			x.expect(len(x.store.waste(x.w)) == 0, "left: %v", x.store.waste(x.w))
			x.expectOffsets(start, end)
		}
	})
}

func TestTierNewReplicaCopiesTheLocalTailAndKnowsTheProducers(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.assign(0, 1, 2, 3)
		x.write(5)
		last := x.newProduce(x.session, x.p.TopicPartition, nil)
		x.expect(x.send(1, last) == wire.None, "producing failed")
		x.untilRemote()
		x.set("local.retention.ms=-2")
		x.session = x.initProducer(nil)
		local, end := x.offset(latest), x.write(2)
		x.fail("", "", memory.Fault{Err: errStore})
		x.restart(true, 3)
		x.expect(x.w.localLog(3, x.p)[0].offset == local, "the new replica does not start at offset %d", local)
		x.store.SetFaults(nil)
		x.assign(0, 3, 1, 2)
		x.expect(x.send(3, last) == wire.None, "the retry failed")
		x.expectOffsets(0, end)
	})
}

func TestTierUploadsDamagedObjectsAgain(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.set("local.retention.ms=-2", "segment.ms=1")
		end := x.write(5)
		x.until("it is uploaded", func() bool { return len(x.store.keys(x.p, catalog.IndexSuffix)) == 4 })
		logs := x.store.keys(x.p, ".log")
		x.w.must(x.store.Delete(x.ctx, logs[0]))
		x.store.Corrupt(remotePrefix(x.p) + catalog.Key)
		x.until("a sweep has repaired it", func() bool { return x.store.Peek(logs[0]) != nil })
		x.store.Corrupt(logs[1])
		x.store.Corrupt(x.store.keys(x.p, catalog.IndexSuffix)[2])
		x.set("local.retention.ms=1")
		x.untilRemote()
		x.expectOffsets(0, end)
	})
}

func TestTierReportsWhatNoReplicaHas(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.set("segment.ms=1")
		second, third, end := x.write(1), x.write(1), x.write(1)
		x.untilRemote()
		logs := x.store.keys(x.p, ".log")
		x.store.Corrupt(logs[0])
		x.w.must(x.store.Delete(x.ctx, logs[1]))
		x.untilWhy(logs[1])
		x.expectStorageError(0)
		x.expectStorageError(second)
		x.expect(x.deleteRecords(third) == wire.None, "DeleteRecords failed")
		x.expectOffsets(third, end)
		x.until("the problem has ended", func() bool { return !strings.Contains(x.why(x.p.Topic), "tiered") })

		x.w.must(x.store.Delete(x.ctx, remotePrefix(x.p)+catalog.Key))
		x.restart(false, x.state().ISR...)
		x.untilWhy(catalog.Key)
		x.expectStorageError(third)
		x.expect(x.store.Peek(logs[2]) != nil, "an object was deleted with its catalog")
		x.expect(x.deleteRecords(end) == wire.None, "DeleteRecords failed")
		x.expectOffsets(end, x.write(1))
		x.untilRemote()
	})
}

func TestTierChangesNothingWithoutItsMark(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.set("local.retention.ms=-2", "segment.ms=1")
		x.write(3)
		x.until("it is uploaded", func() bool { return x.offset(latestTiered) > 0 })
		mark := x.store.Peek("cluster")
		x.w.must(x.store.Delete(x.ctx, "cluster"))
		before := x.store.Keys()
		x.set("local.retention.ms=1")
		x.write(3)
		wait(x.ctx, 5*time.Second)
		x.untilWhy(bucket.ErrUnmarked.Error())
		x.expect(x.offset(earliestLocal) == 0 && slices.Equal(x.store.Keys(), before), "a tier has changed")
		_, err := bucket.Write(x.ctx, x.store, "cluster", mark, bucket.Condition{})
		x.w.must(err)
		x.untilRemote()
	})
}

func TestTierCanBeTurnedOffAndOn(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		remote := x.write(3)
		x.untilRemote()
		x.expect(x.setConfig(x.p.Topic, "remote.storage.enable", "false") == wire.InvalidConfig, "it was turned off")
		x.set("local.retention.ms=-2", "remote.log.copy.disable=true", "segment.ms=1")
		end := x.write(3)
		wait(x.ctx, 3*time.Second)
		x.expect(x.offset(latestTiered) == remote-1, "uploads have gone on")
		x.expectOffsets(0, end)

		x.set("remote.log.delete.on.disable=true", "remote.storage.enable=false", "remote.storage.enable=true",
			"remote.log.copy.disable=false", "local.retention.ms=1")
		x.untilRemote()
		x.until("the old objects are gone", func() bool { return len(x.store.keys(x.p, "")) == 0 })
		x.expectOffsets(remote, end)

		x.set("remote.storage.enable=false")
		x.expectOffsets(end, x.write(1))
		x.until("all objects are gone", func() bool {
			return !strings.Contains(strings.Join(x.store.Keys(), " "), x.p.topicID.String())
		})
	})
}

func TestTierOutlivesItsOnlyReplica(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.set("min.insync.replicas=1")
		x.assign(0, 1)
		remote := x.write(5)
		x.untilRemote()
		x.restart(true, 1)
		x.expectOffsets(0, remote)
		x.expectOffsets(0, x.write(1))
	})
}

func TestTierRejectsWritesToAnEmptiedLogUntilItSeesTheCatalog(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.set("min.insync.replicas=1")
		x.assign(0, 1)
		remote := x.write(5)
		x.untilRemote()
		x.fail("", "", memory.Fault{Err: errStore})
		x.restart(true, 1)
		x.expect(x.produce(x.initProducer(nil), x.p.TopicPartition, nil) != wire.None, "a write took a remote offset")
		topics := []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: x.p.Topic, Partitions: []int32{0}}}
		markers := &kmsg.WriteTxnMarkersRequest{Version: 1, Markers: []kmsg.WriteTxnMarkersRequestMarker{{Topics: topics}}}
		r := call[*kmsg.WriteTxnMarkersResponse](x.client, 1, markers)
		code := wire.Code(r.Markers[0].Topics[0].Partitions[0].ErrorCode)
		x.expect(code == wire.NotLeaderOrFollower, "a marker got %v", code)
		x.store.SetFaults(nil)
		x.until("the log has resumed", func() bool { return x.offset(latest) == remote })
		x.expectOffsets(0, x.write(1))
	})
}

func TestTierRejectsWritesToARestoredLogUntilItSeesTheCatalog(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.set("flush.messages=1")
		x.assign(0, 1, 2, 3)
		x.write(2)
		m := x.w.machines[0]
		x.w.mu.Lock()
		old := m.imageLocked()
		m.beforeStart = append(m.beforeStart, func() { m.disk = old.disk })
		x.w.mu.Unlock()
		remote := x.write(10)
		x.untilRemote()
		x.until("ZooKeeper has a later generation", old.outdated)
		x.fail("", "", memory.Fault{Err: errStore})
		x.restart(true, 1, 2, 3)
		x.expect(x.produce(x.initProducer(nil), x.p.TopicPartition, nil) != wire.None, "a write took a remote offset")
		x.store.SetFaults(nil)
		x.until("the log has resumed", func() bool { return x.offset(latest) == remote })
		x.expectOffsets(0, remote)
	})
}

func TestTierSetsAsideWhatAnOlderLogContradicts(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.set("min.insync.replicas=1", "flush.messages=1")
		x.assign(0, 1)
		x.write(2)
		m := x.w.machines[0]
		x.w.mu.Lock()
		old := m.imageLocked().disk
		m.beforeStart = append(m.beforeStart, func() {
			for _, dir := range m.dirs { // with the latest generation, nothing shows that the disk is old
				file := dir + "/.barnabas_generation"
				if data, err := vfs.ReadFile(m.disk, file, 64); err == nil {
					x.w.must(vfs.WriteFileAtomic(old, file, data, 0o644, true))
				}
			}
			m.disk = old
		})
		x.w.mu.Unlock()
		remote := x.write(10)
		x.untilRemote()
		x.fail("", "", memory.Fault{Err: errStore})
		x.restart(false, 1)
		x.session = x.initProducer(nil)
		x.write(1)
		want := x.read().log
		x.store.SetFaults(nil)
		x.untilRemote()
		x.expect(slices.Equal(x.read().log, want), "the records have changed")
		x.expect(int64(len(x.store.setAside(x.p))) == remote, "set aside: %v", x.store.setAside(x.p))
	})
}

// The store is as another copy of the cluster would leave it, after many elections.
func TestTierTakesOverOnlyFromACopyThatHasStopped(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.write(3)
		x.untilRemote()
		put := func(key string, data []byte) {
			_, err := bucket.Write(x.ctx, x.store, key, data, bucket.Condition{})
			x.w.must(err)
		}
		c, _ := x.store.catalog(x.p)
		c.LeaderEpoch += 20
		put(remotePrefix(x.p)+catalog.Key, c.Encode())
		for sequence := int64(1000); sequence < 1010; sequence++ {
			id := strconv.FormatInt(sequence, 10)
			put(tier.HeartbeatKey, znode.TierHeartbeat{Sequence: sequence, ID: id}.Encode())
			x.takeOver(id)
			x.write(1)
			wait(x.ctx, time.Second)
			x.expect(znode.DecodeTierHeartbeat(x.store.Peek(tier.HeartbeatKey)).ID == id, "it took over from a running copy")
		}
		x.expect(slices.Equal(x.store.Peek(remotePrefix(x.p)+catalog.Key), c.Encode()), "the catalog has changed")
		x.untilRemote()
		x.expect(x.state().LeaderEpoch > c.LeaderEpoch, "the leader epoch is %d", x.state().LeaderEpoch)
		x.expectOffsets(0, x.write(1))
	})
}

// The cluster has run on a copy of the store, and is then given the one that the original uses.
func TestTierLeavesAStoreAloneWhileOlderHeartbeatsArrive(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		wait(x.ctx, 15*time.Second)
		for sequence := range int64(8) {
			beat := znode.TierHeartbeat{Sequence: sequence, ID: strconv.FormatInt(sequence, 10)}.Encode()
			_, err := bucket.Write(x.ctx, x.store, tier.HeartbeatKey, beat, bucket.Condition{})
			x.w.must(err)
			x.write(1)
			wait(x.ctx, time.Second)
			x.expect(slices.Equal(x.store.Peek(tier.HeartbeatKey), beat), "it has replaced a running copy's heartbeat")
		}
		x.expect(len(x.store.keys(x.p, catalog.LogSuffix)) == 0, "it has uploaded")
		x.untilRemote()
	})
}
