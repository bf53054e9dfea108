package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// withEachFault shuts the replica down, and opens a copy of its disk without a file and
// with each step-th of the file's bits flipped.
func (r *testReplica) withEachFault(name string, step int, check func(after *testReplica, fault string)) {
	config := r.l.Config()
	must(r.t, r.m.Close())
	for bit := -1; bit < 8*len(readFile(r.t, r.fs, name)) && !r.t.Failed(); bit += step {
		mem, fault := r.fs.CrashClone(vfs.KillProcess, nil), fmt.Sprint("bit ", bit, " of ", name)
		if bit < 0 {
			remove(r.t, mem, name)
		} else {
			patch(r.t, mem, name, func(b []byte) []byte { b[bit/8] ^= 1 << (bit % 8); return b })
		}
		after := &testReplica{t: r.t, fs: mem, c: r.c, m: open(r.t, options(r.t, mem, r.c))}
		after.l, _ = after.m.Log(tp0)
		after.l.SetConfig(config)
		check(after, fault)
		must(r.t, after.m.Close())
	}
}

//race:off tries corruption at many places
func TestNoFlippedBitMovesTheLogStartOffset(t *testing.T) {
	r := filledReplica(t)
	_, err := r.l.DeleteRecordsTo(13)
	must(t, err)
	r.withEachFault("/d/"+layout.LogStartFile, 1, func(after *testReplica, fault string) {
		after.restart(func() {}) // before any use: the wrong value must not get a valid checksum
		if start, end := after.l.StartOffset(), after.l.EndOffset(); start != 13 || end != 100 {
			t.Errorf("%s: the log has [%d, %d), want [13, 100)", fault, start, end)
		}
	})
}

func TestACorruptLogStartCheckpointIsRewrittenFromTheManifest(t *testing.T) {
	r := filledReplica(t)
	_, err := r.l.DeleteRecordsTo(13)
	must(t, err)
	r.restart(func() { patch(t, r.fs, "/d/"+layout.LogStartFile, func(b []byte) []byte { return b[:10] }) })
	r.m.Tick(r.c.Now())
	if data, err := vfs.ReadFile(r.fs, "/d/"+layout.LogStartFile, 1<<10); err != nil || !strings.Contains(string(data), "\nt 0 13\n") {
		t.Errorf("log start checkpoint = %q, %v; want 13 for t-0", data, err)
	}
}

func TestALogStartOffsetWithoutAChecksumNeedsTheEpochsToAgree(t *testing.T) {
	for _, stored := range []int{13, 93, 913} {
		r := filledReplica(t)
		_, err := r.l.DeleteRecordsTo(13)
		must(t, err)
		r.restart(func() {
			must(t, vfs.WriteFile(r.fs, "/d/"+layout.LogStartFile, fmt.Appendf(nil, "0\n1\nt 0 %d\n", stored), 0o644))
		})
		if start := r.l.StartOffset(); start != 13 {
			t.Errorf("the log starts at %d with a checkpoint of %d, want 13", start, stored)
		}
	}
}

//race:off tries corruption at many places
func TestNoFlippedBitMakesTheCleanerSkipRecords(t *testing.T) {
	r := filledReplica(t)
	r.l.cleaned.Store(20)
	must(t, r.m.dirs[0].saveCleaned(true))
	r.withEachFault("/d/"+layout.CleanerFile, 1, func(after *testReplica, fault string) {
		if cleaned := after.l.cleaned.Load(); cleaned > 20 {
			t.Errorf("%s: the log counts as compacted up to %d", fault, cleaned)
		}
	})
}

//race:off tries corruption at many places
func TestNoFlippedBitMovesTheEndOfAnOldEpoch(t *testing.T) {
	r := newTestReplica(t)
	const epochs = 9
	for i := range 3 * epochs {
		_, err := r.l.Append(AppendRequest{Records: plain(t, 2, 0, "v"), LeaderEpoch: int32(i / 3 * 2), LogAppendTime: -1})
		must(t, err)
	}
	r.withEachFault(filepath.Join(part, layout.EpochFile), 1, func(after *testReplica, fault string) {
		must(t, after.l.ready())
		must(t, after.l.AssignEpoch(100))
		for i := range epochs {
			if got, want := after.l.EndOffsetForEpoch(int32(2*i)), (EpochEnd{Epoch: int32(2 * i), EndOffset: int64(6*i + 6)}); got != want {
				t.Errorf("%s: the epoch ends at %v, want %v", fault, got, want)
			}
		}
		if latest := after.l.LatestEpoch(); latest != 100 {
			t.Errorf("%s: the latest epoch is %d", fault, latest)
		}
	})
}

//race:off tries corruption at many places
func TestNoFlippedBitInATimeIndexChangesRetention(t *testing.T) {
	for _, base := range []int64{0, 2} { // inactive and active
		r := newTestReplica(t, "retention.ms", "1000")
		now := r.c.Now().UnixMilli()
		appendPlain(t, r.l, 2, now-1000*base, "v")
		roll(t, r.l)
		appendPlain(t, r.l, 2, now, "v")
		r.l.SetHighWatermark(4)
		r.withEachFault(filepath.Join(part, layout.OffsetName(base, layout.TimeIndexSuffix)), 1, func(after *testReplica, fault string) {
			must(t, after.l.ready())
			for at, want := range []int64{base, 4} {
				if must(t, after.l.retain(now+2000*int64(at))); after.l.StartOffset() != want {
					t.Errorf("%s: the log starts at %d, want %d", fault, after.l.StartOffset(), want)
				}
			}
		})
	}
}

//race:off tries corruption at many places
func TestNoFaultInATransactionIndexChangesWhatIsCommitted(t *testing.T) {
	for _, base := range []int64{0, 5} { // inactive and active
		r := newTestReplica(t)
		for i := range int32(2) {
			if i > 0 {
				roll(t, r.l)
			}
			r.produceTxn(1, 2*i, fmt.Sprint("committed ", i))
			mark(t, r.l, 1, true)
			r.produceTxn(1, 2*i+1, "aborted")
			mark(t, r.l, 1, false)
			keyed(t, r.l, record.BatchOptions{}, 1, "last", "v")
		}
		r.withEachFault(filepath.Join(part, layout.OffsetName(base, layout.TxnIndexSuffix)), 1, func(after *testReplica, _ string) {
			for range 2 {
				must(t, after.l.ready())
				after.wantCommitted("map[committed 0:0 v committed 1:5 v last:9 v]")
				after.restart(func() {})
			}
		})
	}
}

//race:off tries corruption at many places
func TestNoFlippedBitChangesTheTopicID(t *testing.T) {
	r, id := filledReplica(t), wire.NewUUID()
	must(t, r.l.SetTopicID(id))
	r.withEachFault(filepath.Join(part, layout.PartitionFile), 1, func(after *testReplica, fault string) {
		err := after.l.SetTopicID(id)
		if after.restart(func() {}); err != nil || after.l.TopicID() != id {
			t.Errorf("%s: the topic id is %s, want %s: %v", fault, after.l.TopicID(), id, err)
		}
		if err := after.l.SetTopicID(wire.NewUUID()); !errors.Is(err, ErrInconsistentTopicID) {
			t.Errorf("setting another topic's id: error = %v, want ErrInconsistentTopicID", err)
		}
	})
}

func TestACorruptMetaPropertiesIsRewrittenAndAnEditedOneKept(t *testing.T) {
	mem, want := vfs.NewMem(), Identity{BrokerID: 1, ClusterID: "k0GXQSJzQhqPxGCRCRwuxg"}
	o := options(t, mem, newClock())
	o.ClusterID = want.ClusterID
	must(t, open(t, o).Close())
	intact := readFile(t, mem, "/d/"+layout.MetaFile)
	read := func(data []byte, configured int32) (Identity, error) {
		must(t, vfs.WriteFile(mem, "/d/"+layout.MetaFile, data, 0o644))
		return metafile.ResolveIdentity(mem, o.Dirs, configured)
	}
	for bit := range 8 * len(intact) {
		data := bytes.Clone(intact)
		data[bit/8] ^= 1 << (bit % 8)
		if got, err := read(data, 1); got != want {
			t.Fatalf("%q is read as %v, %v", data, got, err)
		}
		must(t, open(t, o).Close())
		if got, err := metafile.ReadIdentity(mem, o.Dirs); got != want {
			t.Errorf("%q is rewritten as %v, %v", data, got, err)
		}
	}
	edited := bytes.Replace(intact, []byte("broker.id=1"), []byte("broker.id=3"), 1)
	if got, err := read(edited, 3); got.BrokerID != 3 {
		t.Errorf("an edited broker.id is read as %v, %v", got, err)
	}
	if _, err := read(edited, -1); err == nil || !strings.Contains(err.Error(), "was written with 1") {
		t.Errorf("a changed broker.id that is not configured: %v", err)
	}
	if got, err := read(regexp.MustCompile("cluster.id=.*").ReplaceAll(intact, []byte("cluster.id=other")), 1); got.ClusterID != "other" {
		t.Errorf("an edited cluster.id is read as %v, %v", got, err)
	}
}

func TestAnIndexThatIsRemovedWhileInUseIsRebuilt(t *testing.T) {
	for _, active := range []bool{false, true} {
		r := newTestReplica(t, "index.interval.bytes", "1")
		for range 10 {
			appendPlain(t, r.l, 1, 0, "v")
		}
		if !active {
			roll(t, r.l)
		}
		r.restart(func() {})
		want := contents(t, r.l)
		remove(t, r.fs, filepath.Join(part, layout.OffsetName(0, layout.IndexSuffix)))
		r.l.segments.First().Offsets.File.Drop()
		if got := contents(t, r.l); got != want {
			t.Errorf("the log has %s, want %s", got, want)
		}
	}
}

func TestAChecksumDecidesBetweenAnEpochAndItsOnlyBatch(t *testing.T) {
	r := newTestReplica(t)
	for i := range int32(3) {
		_, err := r.l.Append(AppendRequest{Records: plain(t, 2, 0, "v"), LeaderEpoch: 3 * i, LogAppendTime: -1})
		must(t, err)
	}
	r.withEachFault(filepath.Join(part, layout.EpochFile), 1, func(after *testReplica, fault string) {
		for offset := range int64(6) {
			if got := after.l.EpochForOffset(offset); got != int32(offset/2*3) {
				t.Errorf("%s: offset %d has epoch %d", fault, offset, got)
			}
		}
	})
}

// Kafka does not rebuild a leader-epoch-checkpoint that was removed.
func TestALateFirstEpochDoesNotRaiseTheLogStartOffset(t *testing.T) {
	for _, first := range []int{50, 60} { // at a change of epoch, and within one
		r := filledReplica(t)
		r.restart(func() {
			must(t, vfs.WriteFile(r.fs, filepath.Join(part, layout.EpochFile), fmt.Appendf(nil, "0\n1\n1 %d\n", first), 0o644))
			must(t, vfs.WriteFile(r.fs, "/d/"+layout.LogStartFile, []byte("junk"), 0o644))
		})
		if must(t, r.l.ready()); r.l.StartOffset() != 0 {
			t.Errorf("with a first epoch at %d the log starts at %d", first, r.l.StartOffset())
		}
	}
}

func TestKafkasMetaPropertiesGetsTheComment(t *testing.T) {
	mem, kafkas := vfs.NewMem(), "#Kafka\nversion=0\nbroker.id=1\ncluster.id=cluster\n"
	must(t, mem.MkdirAll("/d", 0o755))
	must(t, vfs.WriteFile(mem, "/d/"+layout.MetaFile, []byte(kafkas), 0o644))
	for range 2 {
		must(t, open(t, options(t, mem, newClock())).Close())
		if got := string(readFile(t, mem, "/d/"+layout.MetaFile)); got != kafkas+metafile.FormatIdentityComment(Identity{BrokerID: 1, ClusterID: "cluster"}) {
			t.Errorf("meta.properties is %q", got)
		}
	}
}

// batchFields has the size of each field of a batch's header, and then of a marker's record.
var batchFields = []struct {
	name string
	size int
}{
	{"base offset", 8}, {"length", 4}, {"leader epoch", 4}, {"magic", 1}, {"checksum", 4}, {"attributes", 2},
	{"last offset delta", 4}, {"first timestamp", 8}, {"max timestamp", 8},
	{"producer id", 8}, {"producer epoch", 2}, {"base sequence", 4}, {"record count", 4},
	{"record header", 7}, {"marker type", 2}, {"marker version", 3}, {"coordinator epoch", 4},
}

// logOfManyProducers has 14 batches of one record, of which the first has a segment to itself. The
// transactions of producers 2 and 3 are open.
func logOfManyProducers(t *testing.T, policy string) *testReplica {
	// With a full index, a truncation finds its place past a corrupt length.
	r := newTestReplica(t, "index.interval.bytes", "1", "cleanup.policy", policy)
	produce := func(id int64, sequence int32, transactional bool) {
		o := record.BatchOptions{Transactional: transactional, Producer: &record.Producer{ID: id, Sequence: sequence}}
		keyed(t, r.l, o, r.c.Now().UnixMilli(), fmt.Sprint(id, "/", sequence), "long as a marker")
	}

	produce(4, 0, false)
	roll(t, r.l)
	produce(2, 0, true)
	mark(t, r.l, 2, true)
	produce(1, 0, true)
	produce(3, 0, true)
	mark(t, r.l, 1, false)
	produce(4, 1, false)
	produce(4, 2, false)
	produce(5, 0, false)
	produce(1, 1, true)
	produce(2, 1, true)
	produce(2, 2, true)
	mark(t, r.l, 1, true)
	keyed(t, r.l, record.BatchOptions{}, 1, "truncated", "v")
	return r
}

// producerView describes what producers and read_committed consumers see of the log.
func (r *testReplica) producerView() string {
	producers, err := r.l.Producers()
	must(r.t, err)
	r.l.SetHighWatermark(r.l.EndOffset())
	return fmt.Sprintf("producers %v, stable below %d, committed %v", producers, r.l.LastStableOffset(), committedView(r.t, r.l))
}

// A truncation replays the batches' headers, and so takes a corrupt one into the producer state.
//
//race:off tries corruption at many places
func TestNoFlippedBitInABatchOutlastsItsRepair(t *testing.T) {
	rng := seed(t)
	data := readFile(t, logOfManyProducers(t, "delete").fs, segmentFile(1))
	batchAt := 0
	for batches := record.Split(data); batches.Next() && batches.Batch().BaseOffset() < 13; batchAt += len(batches.Batch()) {
		fieldAt := batchAt
		for _, field := range batchFields {
			// The low bits turn a value into a neighbor's, bits 4 and 5 are the flags of transactions, and the last is the sign.
			for _, bit := range []int{0, 1, 4, 5, 8*field.size - 1} {
				meanwhile := eventsBeforeRepair[rng.IntN(len(eventsBeforeRepair))]
				policy := []string{"delete", "compact"}[rng.IntN(2)]
				offset, start := batches.Batch().BaseOffset(), int64(0)
				if policy == "delete" && !slices.Contains(spanFields, field.name) && rng.IntN(3) > 0 {
					start = 1 + rng.Int64N(offset)
				}
				if endsBeforeItBegins := field.name == "last offset delta" && bit == 31; endsBeforeItBegins && offset == 12 {
					start = 0 // as the last batch before the truncation, it has the limit of spanFields
				}

				name := fmt.Sprintf("offset %d, %s, bit %d, %s, start %d, %s", offset, field.name, bit, policy, start, meanwhile)
				t.Run(name, func(t *testing.T) {
					flipTruncateAndRepair(t, 8*(fieldAt+field.size-1-bit/8)+bit%8, policy, start, meanwhile)
				})
			}
			fieldAt += field.size
		}
	}
}

// spanFields can make a whole span count as corrupt, with its purged batches. For those fields and for compacted logs,
// the producer state after a purge has a limit (docs/reference/log-files.md).
var spanFields = []string{"base offset", "leader epoch", "magic", "checksum"}

var eventsBeforeRepair = []string{"nothing", "restart", "markers", "replayed markers"}

// purgeBelow deletes records as DeleteRecords does, which leaves their batches in the segment.
func (r *testReplica) purgeBelow(start int64) {
	r.l.SetHighWatermark(max(start, r.l.hw.Load()))
	must(r.t, r.l.RaiseStartOffset(start))
}

// servedBytes leaves out the purged batches, which a repair need not keep.
func (r *testReplica) servedBytes() []byte {
	all := r.bytes()
	for batches := record.Split(all); batches.Next() && batches.Batch().NextOffset() <= r.l.StartOffset(); {
		all = all[len(batches.Batch()):]
	}
	return all
}

// wantDuplicate expects that a retry of a batch of logOfManyProducers is recognized.
func (r *testReplica) wantDuplicate(producer int64, sequence int32, offset int64) {
	r.t.Helper()
	retry := batch(r.t, record.BatchOptions{Producer: &record.Producer{ID: producer, Sequence: sequence}}, 1, 1, "v")
	if got, ok := r.l.mu.producers.Duplicate(retry); !ok || got.LastOffset != offset {
		r.t.Errorf("a retry of producer %d is a duplicate: %v, of offset %d; want that of offset %d", producer, ok, got.LastOffset, offset)
	}
}

func flipTruncateAndRepair(t *testing.T, bit int, policy string, start int64, meanwhile string) {
	r, peer := logOfManyProducers(t, policy), logOfManyProducers(t, policy)
	compare := func(when string) {
		t.Helper()
		if got, want := r.producerView(), peer.producerView(); got != want {
			t.Fatalf("%s:\n got %s\nwant %s", when, got, want)
		}
	}
	endTransactions := func() {
		for _, replica := range []*testReplica{r, peer} {
			for i, marker := range []record.Batch{control(t, 2, 0, false, 1), control(t, 3, 0, true, 1)} {
				binary.BigEndian.PutUint64(marker, uint64(13+i)) // base offset
				binary.BigEndian.PutUint32(marker[12:], 0)       // leader epoch
				_, err := replica.l.AppendFollower(marker)
				must(t, err)
			}
			replica.l.SetHighWatermark(15)
		}
	}

	r.purgeBelow(start)
	peer.purgeBelow(start)
	must(t, peer.l.TruncateTo(13))
	must(t, r.l.checkpoint())
	r.flip(1, bit)
	must(t, r.l.TruncateTo(13))
	if r.l.LastStableOffset() < peer.l.LastStableOffset() && !r.l.Damaged() {
		t.Errorf("last stable offset = %d without known damage, want %d", r.l.LastStableOffset(), peer.l.LastStableOffset())
	}

	switch meanwhile {
	case "restart":
		r.restart(func() {})
		must(t, r.l.ready())
	case "markers":
		endTransactions()
	case "replayed markers":
		endTransactions()
		must(t, r.m.Close())
		remove(t, r.fs, "/d/"+layout.CleanFile)
		mem := r.killedWithoutSnapshots()
		r = r.reopenedOn(mem, mem)
	}
	must(t, r.l.inspect(1))
	must(t, r.repairFrom(peer))
	if !slices.Equal(r.servedBytes(), peer.servedBytes()) {
		t.Fatal("the repaired log differs from the peer's, want the same bytes")
	}
	compare("after the repair")

	// Producers describes only the last batch of each, and this retries an earlier one.
	r.wantDuplicate(4, 1, 6)
	r.wantDuplicate(5, 0, 8)

	r.restart(func() {})
	compare("after a restart")
	for _, replica := range []*testReplica{r, peer} {
		must(t, replica.l.TruncateTo(13))
	}
	compare("after another truncation")
	endTransactions()
	compare("after the last markers")
}

// The repair of a purged batch leaves all purged batches out of the segment, so no later replay can judge their producers.
func TestARepairKeepsTheProducersOfPurgedBatchesThatAreGone(t *testing.T) {
	r, peer := logOfManyProducers(t, "delete"), logOfManyProducers(t, "delete")
	r.purgeBelow(9)
	peer.purgeBelow(9)
	peer.l.SetHighWatermark(14)
	must(t, r.l.checkpoint())

	for _, batch := range []string{"a purged batch", "the last batch"} {
		at := 70
		if batch == "the last batch" {
			at = len(readFile(t, r.fs, segmentFile(1))) - 1
		}
		r.flip(1, 8*at)
		r.l.segments.All()[segment.Floor(r.l.segments.All(), 1)].MissedByReplay.Store(true)
		must(t, r.l.inspect(1))
		must(t, r.repairFrom(peer))

		if got, want := r.producerView(), peer.producerView(); got != want {
			t.Fatalf("after the repair of %s:\n got %s\nwant %s", batch, got, want)
		}
		r.wantDuplicate(5, 0, 8)
	}
}

// A replay up to the log end would hold up the log's fsyncs for as long as it reads.
func TestARepairReadsNoLaterSegmentIfTheProducersAreRight(t *testing.T) {
	build := func() *testReplica {
		r := logOfManyProducers(t, "delete")
		mark(t, r.l, 2, true)
		mark(t, r.l, 3, false)
		roll(t, r.l)
		r.produceTxn(1, 2, "later")
		roll(t, r.l)
		return r
	}
	r, peer := build(), build()
	r.flip(1, 8*70)
	must(t, r.l.inspect(1))
	must(t, r.m.Close())

	fsys, reads := countOf(r.fs, vfs.OpRead, func(name string) bool { return name == segmentFile(16) })
	r = r.reopenedOn(r.fs, fsys)
	r.wantDamage("1-1")
	*reads = 0
	must(t, r.repairFrom(peer))
	if *reads != 0 {
		t.Errorf("reads of the later segment = %d, want 0", *reads)
	}
}

func TestAnAcceptedLossEndsTheTransactionOfACorruptProducerID(t *testing.T) {
	r := logOfManyProducers(t, "delete")
	r.flip(1, 8*50+5)
	must(t, r.l.TruncateTo(13))
	r.wantDamage("1-1")

	r.acceptLoss(1, 2, wire.OutcomeUndecided)
	must(t, r.repairFrom())
	if got := r.l.LastStableOffset(); got != 4 {
		t.Errorf("last stable offset = %d, want 4, where producer 3 began", got)
	}
}
