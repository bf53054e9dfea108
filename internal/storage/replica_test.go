package storage

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/sys/vfs"
)

// removeMatching removes the files of the partition directory that match any pattern.
func removeMatching(t *testing.T, mem *vfs.Mem, patterns ...string) {
	for name := range list(t, mem, part) {
		for _, pattern := range patterns {
			if ok, _ := filepath.Match(pattern, name); ok {
				must(t, mem.RemoveAll(filepath.Join(part, name)))
			}
		}
	}
}

// corruptBatch changes a batch in place.
func (r *testReplica) corruptBatch(b []byte, change func([]byte)) {
	for _, name := range slices.Sorted(maps.Keys(list(r.t, r.fs, part))) {
		if strings.HasSuffix(name, layout.LogSuffix) {
			patch(r.t, r.fs, part+"/"+name, func(data []byte) []byte {
				if i := bytes.Index(data, b); i >= 0 {
					change(data[i : i+len(b)])
				}
				return data
			})
		}
	}
}

// compact runs passes over the whole log. Each lets expire what the one before has marked.
func (r *testReplica) compact(passes int) {
	c := r.l.Config()
	r.l.SetConfig(topicConfig(r.t, unmerged...))
	for range passes {
		r.l.cleaned.Store(-1)
		cleanAll(r.t, r.m)
		r.c.advance(time.Second)
	}
	r.l.SetConfig(c)
}

// kill changes the files after kill -9, and recovers the log.
func (r *testReplica) kill(change func()) {
	left := r.fs.CrashClone(vfs.KillProcess, nil)
	r.restart(func() { r.fs = left; change() })
}

func (r *testReplica) overwrite(base int64, data []byte) {
	must(r.t, vfs.WriteFile(r.fs, segmentFile(base), data, 0o644))
}

// otherSegment returns n batches of another partition from an offset on. With the value "other",
// they have the offsets, epochs and sizes of a filledReplica's.
func otherSegment(t *testing.T, first, n int64, value string) (data []byte) {
	for offset := first; offset < first+2*n; offset += 2 {
		o := record.BatchOptions{BaseOffset: offset, LeaderEpoch: int32(offset / 50)}
		data = append(data, batch(t, o, 2, newClock().Now().UnixMilli(), fmt.Sprint(value, " ", offset/2))...)
	}
	return data
}

// wantRepair checks that damage survives a restart, and that a peer then restores the log.
func (r *testReplica) wantRepair(damage string, peer *testReplica) {
	r.t.Helper()
	must(r.t, r.l.ready())
	r.wantDamage(damage)
	r.reload()
	r.wantDamage(damage)
	must(r.t, r.repairFrom(peer))
	r.reload()
	if r.wantDamage(""); contents(r.t, r.l) != contents(r.t, peer.l) {
		r.t.Errorf("the log has %s, want %s", contents(r.t, r.l), contents(r.t, peer.l))
	}
}

func (r *testReplica) cutFiles() (all []byte) {
	for name := range list(r.t, r.fs, part) {
		if strings.HasSuffix(name, layout.CutSuffix) {
			all = append(all, readFile(r.t, r.fs, filepath.Join(part, name))...)
		}
	}
	return all
}

// scripted returns a compacted log with a batch for each word: "k=v", the tombstone "k=-", "1:k=v" in a
// transaction of producer 1, "1:commit" or "1:abort". A "|" rolls it.
func scripted(t *testing.T, script string) *testReplica {
	r := newTestReplica(t, unmerged...)
	r.l.SetConfig(topicConfig(t, "cleanup.policy", "compact"))
	sequences := map[int64]int32{}
	for word := range strings.FieldsSeq(script) {
		var o record.BatchOptions
		if len(word) > 1 && word[1] == ':' {
			id := int64(word[0] - '0')
			o, word = record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: id, Sequence: sequences[id]}}, word[2:]
		}
		switch key, value, data := strings.Cut(word, "="); {
		case data:
			if keyed(t, r.l, o, 1, key, value); o.Transactional {
				sequences[o.Producer.ID]++
			}
		case word == "|":
			if r.l.segments.Active().Size.Load() > 0 {
				roll(t, r.l)
			}
		default:
			mark(t, r.l, o.Producer.ID, word == "commit")
		}
	}
	r.l.SetHighWatermark(r.l.EndOffset())
	return r
}

// history returns batches of two records, one for each digit, which is its leader epoch.
func history(t *testing.T, epochs string) (batches [][]byte) {
	for i, e := range epochs {
		batches = append(batches, batch(t, record.BatchOptions{BaseOffset: int64(2 * i), LeaderEpoch: e - '0'}, 2, 1_700_000_000_000, fmt.Sprintf("value %02d", i)))
	}
	return batches
}

// unsyncedReplica has rolled after every five batches, and has no recovery point.
func unsyncedReplica(t *testing.T, batches [][]byte) *testReplica {
	r := newTestReplica(t)
	for i, b := range batches {
		if i > 0 && i%5 == 0 {
			r.l.mu.Lock()
			err := r.l.rollLocked(r.l.EndOffset(), r.c.Now().UnixMilli())
			r.l.mu.Unlock()
			must(t, err)
		}
		_, err := r.l.AppendFollower(b)
		must(t, err)
	}
	return r
}

// setEpochs overwrites the leader epochs of the batches from index first on, in all segments.
func (r *testReplica) setEpochs(first int, epochs ...int32) {
	i := 0
	for _, s := range r.l.segments.All() {
		patch(r.t, r.fs, segmentFile(s.Base), func(b []byte) []byte {
			for s := record.Split(b); s.Next(); i++ {
				if i >= first && i-first < len(epochs) {
					s.Batch().SetLeaderEpoch(epochs[i-first])
				}
			}
			return b
		})
	}
}

// moveBatch changes the base offset of batch i of the first segment.
func (r *testReplica) moveBatch(i int, by int64) {
	patch(r.t, r.fs, segmentFile(0), func(b []byte) []byte {
		s := record.Split(b)
		for range i + 1 {
			s.Next()
		}
		s.Batch().SetBaseOffset(s.Batch().BaseOffset() + by)
		return b
	})
}

// asKafkaLeftIt removes all that Barnabas adds to a log's files.
func asKafkaLeftIt(t *testing.T, mem *vfs.Mem) {
	removeMatching(t, mem, ".barnabas_*", "barnabas*")
	must(t, vfs.WriteFile(mem, "/d/"+layout.LogStartFile, []byte("0\n0\n"), 0o644))
}

const manifestFile = manifest.FileName

func awaitsRemoval(name string) bool {
	return strings.HasSuffix(name, layout.DeletedSuffix) && !manifest.IsMarker(name)
}
