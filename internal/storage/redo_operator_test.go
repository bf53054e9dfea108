package storage

import (
	"bytes"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/redo"
	"barnabas/internal/sys/vfs"
)

// This file has what operators do between a crash of redo_crash_test.go and the next start. None of it may
// corrupt a segment, or delete the only copy of an acknowledged record.

// intervene takes one such step on a crashed disk, and checks the start after it.
func (r *redoRun) intervene(disk *vfs.Mem, before map[wire.TopicPartition]partitionLedger) {
	steps := []struct {
		name string
		take func(*vfs.Mem, map[wire.TopicPartition]partitionLedger)
	}{
		{"delete *.deleted", r.deleteLeftovers},
		{"start without a directory", r.startWithoutADirectory},
		{"copy on top of an older copy", r.copyOnOlderCopy},
		{"run 0.13.0", r.runRelease13},
		{"run Kafka", r.runKafka},
	}
	step := steps[r.rng.IntN(len(steps))]
	r.step = step.name
	step.take(disk, before)
	r.step = ""
}

func (r *redoRun) deleteLeftovers(disk *vfs.Mem, before map[wire.TopicPartition]partitionLedger) {
	removeDeleted(r.t, disk)
	m := r.startAndCheckReplay(disk, before)
	for tp := range r.ledger {
		// Without the manifest's marker, a log that was being emptied asks its peers for what it has dropped.
		if l, exists := m.Log(tp); exists && l.Damaged() && len(r.ledger[tp].acked) == 0 {
			continue
		}
		r.checkRecords(m, tp, before)
	}
	must(r.t, m.Close())
}

func (r *redoRun) startWithoutADirectory(disk *vfs.Mem, before map[wire.TopicPartition]partitionLedger) {
	tp := redoPartitions[r.rng.IntN(len(redoPartitions))]
	var moved []string
	for _, dir := range redoDirs {
		if name := path.Join(dir, tp.String()); disk.Rename(name, "/away-"+path.Base(dir)) == nil {
			moved = append(moved, dir)
		}
	}
	must(r.t, open(r.t, r.options(disk)).Close())

	for _, dir := range moved {
		must(r.t, disk.RemoveAll(path.Join(dir, tp.String())))
		must(r.t, disk.Rename("/away-"+path.Base(dir), path.Join(dir, tp.String())))
	}
	r.checkKept(disk, before)
}

// copyOnOlderCopy is rsync without --delete. The files that have gone since the older copy stay, so
// that only the replay can be judged.
func (r *redoRun) copyOnOlderCopy(disk *vfs.Mem, before map[wire.TopicPartition]partitionLedger) {
	present := filesIn(r.t, disk)
	for name, data := range r.olderCopy {
		_, inPartition := layout.ParsePartitionDir(path.Base(path.Dir(name)))
		stillThere, _ := vfs.Exists(disk, path.Dir(name)) // a partition in both log directories stops the startup
		if _, exists := present[name]; !exists && stillThere && (inPartition || strings.Contains(name, "redo")) {
			must(r.t, vfs.WriteFile(disk, name, data, 0o644))
		}
	}
	_ = r.startAndCheckReplay(disk, before).Close() // a log with the files of two copies may be unreadable
}

// runRelease13 drops the flag, and may crash with a redo file of its own.
func (r *redoRun) runRelease13(disk *vfs.Mem, before map[wire.TopicPartition]partitionLedger) {
	served := r.runWithoutReplay(disk)
	if r.rng.IntN(2) == 0 {
		for _, dir := range redoDirs {
			must(r.t, disk.Remove(path.Join(dir, layout.CleanFile)))
			must(r.t, vfs.WriteFile(disk, redo.Release13.Path(dir), emptyFileOfRelease13(), 0o644))
			marks := checkpoint.NewOffsetFile(disk, path.Join(dir, layout.HighWatermarkFile))
			_, err := marks.Read()
			must(r.t, err)
			must(r.t, marks.SaveFlags(checkpoint.SyncsAll|checkpoint.UsesRedo))
		}
	}

	m := r.startAndCheckReplay(disk, before)
	for tp, want := range served {
		l, _ := m.Log(tp)
		if got := valuesOf(r.t, l); !maps.Equal(got, want) {
			r.t.Fatalf("%s has %.10v, want %.10v", tp, got, want)
		}
	}
	must(r.t, m.Close())
}

// runKafka is killed before its first checkpoint, so that the flag and the markers are still there.
func (r *redoRun) runKafka(disk *vfs.Mem, before map[wire.TopicPartition]partitionLedger) {
	found := filesIn(r.t, disk)
	served := r.runWithoutReplay(disk)
	removeDeleted(r.t, disk)
	for _, dir := range redoDirs {
		must(r.t, disk.Remove(path.Join(dir, layout.CleanFile)))
		for _, name := range []string{layout.HighWatermarkFile, layout.BootFile} {
			must(r.t, vfs.WriteFile(disk, path.Join(dir, name), found[path.Join(dir, name)], 0o644))
		}
	}

	m := r.startAndCheckReplay(disk, before)
	for tp, want := range served {
		l, _ := m.Log(tp)
		got := valuesOf(r.t, l)
		for offset, value := range want {
			if got[offset] != value {
				r.t.Fatalf("%s: offset %d has %.10q, want %.10q", tp, offset, got[offset], value)
			}
		}
	}
	must(r.t, m.Close())
}

// runWithoutReplay stands in for a program that knows neither the redo file nor its markers. It truncates some
// logs, appends to some, and returns what they then have.
func (r *redoRun) runWithoutReplay(disk *vfs.Mem) (served map[wire.TopicPartition]map[int64]string) {
	unknown := filesIn(r.t, disk)
	maps.DeleteFunc(unknown, func(name string, _ []byte) bool { return !strings.Contains(path.Base(name), "redo") })
	for name := range unknown {
		must(r.t, disk.Remove(name))
	}

	m := open(r.t, r.options(disk))
	served = map[wire.TopicPartition]map[int64]string{}
	for _, l := range m.Logs() {
		must(r.t, l.ready())
		if r.rng.IntN(3) == 0 {
			must(r.t, l.TruncateTo(max(l.StartOffset(), l.EndOffset()-r.rng.Int64N(3))))
		}
		for range r.rng.IntN(3) {
			r.values++
			_, set := r.batch()
			_, err := l.Append(AppendRequest{Records: set, LogAppendTime: -1})
			must(r.t, err)
		}
		served[l.tp] = valuesOf(r.t, l)
	}
	must(r.t, m.Close())

	for name, data := range unknown {
		if exists, _ := vfs.Exists(disk, path.Dir(name)); exists {
			must(r.t, vfs.WriteFile(disk, name, data, 0o644))
		}
	}
	return served
}

// startAndCheckReplay judges the files as they are between the replay and the recovery of the logs.
func (r *redoRun) startAndCheckReplay(disk *vfs.Mem, before map[wire.TopicPartition]partitionLedger) *Manager {
	found := filesIn(r.t, disk)
	var replayed *vfs.Mem
	m := open(r.t, r.options(vfs.NewFaulty(disk, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpRename && strings.HasPrefix(path.Base(name), layout.RedoFile13) {
			replayed = disk.CrashClone(vfs.KillProcess, nil)
		}
		return nil
	})))
	if replayed == nil { // there was no redo file
		return m
	}

	for name, data := range filesIn(r.t, replayed) {
		if !strings.HasSuffix(name, layout.LogSuffix) || bytes.Equal(data, found[name]) {
			continue
		}
		was, is := intactBatches(found[name]), intactBatches(data)
		if len(is) < len(was) || !slices.EqualFunc(was, is[:len(was)], sameBatch) {
			r.t.Fatalf("the replay has changed some of the %d intact batches of %s", len(was), name)
		}
		for i := max(len(was), 1); i < len(is); i++ {
			if is[i].BaseOffset() != is[i-1].NextOffset() {
				r.t.Fatalf("the replay has put offset %d after %d in %s", is[i].BaseOffset(), is[i-1].LastOffset(), name)
			}
		}
	}
	r.checkKept(replayed, before)
	return m
}

// sameBatch leaves out the offset, which no checksum covers and a power loss can have zeroed.
func sameBatch(a, b record.Batch) bool { return bytes.Equal(a[8:], b[8:]) }

// checkKept looks for each acknowledged record in the segments and the set-aside files.
func (r *redoRun) checkKept(disk *vfs.Mem, before map[wire.TopicPartition]partitionLedger) {
	var kept []byte
	for name, data := range filesIn(r.t, disk) {
		if slices.Contains([]string{layout.LogSuffix, layout.SwapSuffix, layout.CutSuffix, ".records"}, path.Ext(name)) {
			kept = append(kept, data...)
		}
	}
	for tp := range r.ledger {
		for offset, value := range r.promised(tp, before) {
			if !bytes.Contains(kept, []byte(value)) {
				r.t.Fatalf("%s: no file has offset %d, %.10q", tp, offset, value)
			}
		}
	}
}

func intactBatches(segment []byte) (intact []record.Batch) {
	for batches := record.Split(segment); batches.Next() && batches.Batch().Check() == nil; {
		intact = append(intact, batches.Batch())
	}
	return intact
}

func removeDeleted(t testing.TB, disk *vfs.Mem) {
	for name := range filesIn(t, disk) {
		if strings.HasSuffix(name, layout.DeletedSuffix) {
			must(t, disk.Remove(name))
		}
	}
}

// filesIn returns the content of the files in the log directories and their partitions, by path.
func filesIn(t testing.TB, fsys vfs.FS) map[string][]byte {
	files := map[string][]byte{}
	for dirs := slices.Clone(redoDirs); len(dirs) > 0; dirs = dirs[1:] {
		entries, _ := fsys.ReadDir(dirs[0]) // some tests have only one log directory
		for _, e := range entries {
			name := path.Join(dirs[0], e.Name())
			if !e.IsDir() {
				files[name] = readFile(t, fsys, name)
			} else if !layout.IsDeleteDir(e.Name()) {
				dirs = append(dirs, name)
			}
		}
	}
	return files
}
