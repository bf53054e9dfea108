package simulation

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/sys/vfs"
)

// The faults of this file corrupt and remove files. They leave an intact copy of
// every record, so the cluster must become whole again without an operator.

const scrubInterval = 8 * time.Second

func (w *world) corruptsRecords() bool {
	return w.injects("flip-record") || w.injects("flip-header") || w.injects("remove-segment") || w.injects("lose-epochs") ||
		w.injects("swap-segment") || w.injects("files-copy") || w.injects("files-restore") || w.injects("files-return")
}

// corruptBatch is a batch with a flipped bit, as it is stored, or the content of a misplaced segment.
type corruptBatch struct {
	partitionID
	data []byte
	file string // the only name under which it is wrong, if there is one
}

func (b corruptBatch) wrongIn(name string) bool { return b.file == "" || b.file == path.Base(name) }

// tamper stops a broker and runs f under world.mu before it starts again. Often the
// whole cluster stops and this broker returns first, so that only its files speak
// for its replicas: they are stale if it stopped first, and lead if it stopped last.
func (m *machine) tamper(rng *random, d time.Duration, f func()) {
	w, order := m.w, pick(rng, "alone", "alone", "first", "last")
	stopOthers := func(down time.Duration) {
		for _, other := range w.machines {
			if other != m {
				restart(other, rng, down)
			}
		}
	}
	pause := rng.spread(200*time.Millisecond, 3*time.Second)
	switch order {
	case "first":
		d = pause + 2*time.Second
	case "last":
		d = rng.between(200*time.Millisecond, time.Second)
		stopOthers(pause + d + time.Second)
		wait(w.ctx, pause)
	}
	w.mu.Lock()
	m.beforeStart = append(m.beforeStart, f)
	if rng.chance(0.3) {
		w.history.add("fault", "kill -9 %s, down for %v", m.name, brief(d))
		m.process.exitLocked(d)
		m.impair(silenceBound, d)
		w.mu.Unlock()
	} else {
		w.mu.Unlock()
		restart(m, rng, d)
	}
	m.impair(repairBound, d+scrubInterval)
	if order == "first" {
		wait(w.ctx, pause/2)
		w.wakeClients()
		wait(w.ctx, pause/2)
		stopOthers(3 * time.Second)
	}
}

// filesLocked returns the paths of the nonempty files in dir whose names match a pattern.
func (m *machine) filesLocked(dir string, patterns ...string) (paths []string) {
	list, _ := m.disk.ReadDir(dir)
	for _, f := range list {
		info, _ := f.Info()
		if !f.IsDir() && info.Size() > 0 && matches(f.Name(), patterns...) {
			paths = append(paths, path.Join(dir, f.Name()))
		}
	}
	return paths
}

func (m *machine) partitionFilesLocked(p partitionID, patterns ...string) (paths []string) {
	for _, dir := range m.dirs {
		paths = append(paths, m.filesLocked(path.Join(dir, p.String()), patterns...)...)
	}
	return paths
}

func (m *machine) readLocked(name string) []byte {
	data, _ := vfs.ReadFile(m.disk, name, math.MaxInt32) // a live broker may have removed it
	return data
}

// flipLocked flips one bit of data, which is the content of a file, and in the file.
func (m *machine) flipLocked(name string, data []byte, at, bit int) {
	f, err := m.disk.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return
	}
	defer f.Close()
	info, err := m.disk.Stat(name)
	if err != nil {
		return
	}
	m.w.history.add("fault", "flip bit %d of byte %d (%#02x) of %s on %s", bit, at, data[at], name, m.name)
	data[at] ^= 1 << bit
	_, err = f.WriteAt(data[at:at+1], int64(at))
	m.w.must(err)
	_ = m.disk.SetModTime(name, info.ModTime())
}

// flipIn returns a fault that flips a bit in one of a stopped broker's files with a
// matching name, in a log directory or in a partition's.
func flipIn(patterns ...string) func(*machine, *random, time.Duration) {
	return func(m *machine, rng *random, d time.Duration) {
		m.tamper(rng, d, func() {
			var names []string
			owners := map[string]partition{}
			for _, dir := range m.dirs {
				names = append(names, m.filesLocked(dir, patterns...)...)
			}
			for _, p := range m.w.tree.partitions() {
				for _, name := range m.partitionFilesLocked(p.partitionID, patterns...) {
					names, owners[name] = append(names, name), p
				}
			}
			if len(names) == 0 {
				return
			}
			name := pick(rng, names...)
			if p := owners[name]; path.Base(name) == "partition.metadata" {
				// Without a manifest, only another copy of its records identifies the log.
				unlisted := len(m.partitionFilesLocked(p.partitionID, "barnabas.manifest")) == 0
				if log := m.imageLocked().logLocked(p.partitionID); unlisted && len(log) > 0 && !m.spareCopyLocked(p, log) {
					return
				}
			}
			data := m.readLocked(name)
			at, bit := rng.IntN(len(data)), rng.IntN(8)
			for try := 0; try < 4 && (data[at] < '0' || data[at] > '9'); try++ {
				at, bit = rng.IntN(len(data)), rng.IntN(4) // a digit that stays one is harder to notice
			}
			if path.Base(name) == "leader-epoch-checkpoint" && rng.chance(0.5) { // the latest epoch decides elections
				at, bit = bytes.LastIndexByte(data[:len(data)-1], '\n')+1, pick(rng, 2, 3, 3)
			}
			if path.Base(name) == "meta.properties" {
				m.identity = append(m.identity, savedFile{name, slices.Clone(data)})
			}
			m.flipLocked(name, data, at, bit)
		})
	}
}

// corruptTopicID replaces some or all characters of the topic id of a stopped replica.
func corruptTopicID(m *machine, rng *random, d time.Duration) {
	m.tamper(rng, d, func() {
		p, _ := m.anyPartitionLocked(rng, 1)
		names := m.partitionFilesLocked(p.partitionID, "partition.metadata")
		if len(names) != 1 || p.topicID.IsZero() || !m.spareCopyLocked(p, m.imageLocked().logLocked(p.partitionID)) {
			return
		}
		text, other := m.readLocked(names[0]), rng.Perm(26)
		for _, i := range rng.Perm(22)[:pick(rng, 2, 8, 15, 22, 22)] {
			text[min(topicIDAt+i, len(text)-1)] = byte('a' + other[i])
		}
		m.overwriteLocked(names[0], string(text))
	})
}

// savedFile is the original content of a corrupt file.
type savedFile struct {
	name string
	data []byte
}

// restoreIdentityLocked plays the operator whom a broker has told that its
// meta.properties is wrong. As in Kafka, nothing repairs that file.
func (m *machine) restoreIdentityLocked() {
	for _, f := range slices.Backward(m.identity) { // a later copy may be corrupt already
		m.w.history.add("operator", "restore %s on %s", f.name, m.name)
		_ = vfs.WriteFileAtomic(m.disk, f.name, f.data, 0o644, true) // the directory may be gone
	}
	m.identity = nil
}

// spareCopyLocked reports whether another replica holds all of lost. If so, that copy
// is written back to its disk, and no later fault takes it.
func (m *machine) spareCopyLocked(p partition, lost entries) bool {
	w := m.w
	var damaged bool
	w.ledger.update(p.partitionID, func(a *account) { damaged = a.damaged() || a.onlyRemote })
	if damaged || len(lost) == 0 || len(p.Adding)+len(p.Removing) > 0 || !slices.Contains(p.Replicas, int32(m.host)) {
		return false
	}
	// Only a log that goes on can show that the cleaner has emptied the offsets after lost.
	own, last := m.imageLocked().logLocked(p.partitionID), lost[len(lost)-1].offset
	if i, _ := own.search(last + 1); i < len(own) && own[i].offset > last+1 {
		last = own[i].offset
	}
	for _, id := range p.Replicas {
		other := w.machines[id-1]
		// A compacted log may have to be copied whole, from one replica.
		if other == m || other.gone || other.tampered[p.partitionID] && p.Topic != eventsTopic {
			continue
		}
		log := other.imageLocked().logLocked(p.partitionID)
		holds := func(e entry) bool {
			if kept, ok := log.at(e.offset); ok || other.tampered[p.partitionID] {
				return ok && kept == e
			}
			return log.covers(e)
		}
		if i, _ := log.search(last); i < len(log) && !slices.ContainsFunc(lost, func(e entry) bool { return !holds(e) }) {
			w.must(other.disk.SyncAll("/"))
			m.tampered[p.partitionID], w.tampered = true, true
			return true
		}
	}
	return false
}

// anyPartitionLocked picks one of the partitions with at least n segments on this machine.
func (m *machine) anyPartitionLocked(rng *random, n int) (_ partition, segments []string) {
	all := m.w.tree.partitions()
	if i := slices.IndexFunc(all, func(p partition) bool { return p.TopicPartition == offsetsPartition }); i >= 0 {
		all = append(all, all[i], all[i]) // its damage takes the most to show
	}
	for _, i := range rng.Perm(len(all)) {
		if segments = m.partitionFilesLocked(all[i].partitionID, "*.log"); len(segments) >= n {
			return all[i], segments
		}
	}
	return partition{}, nil
}

// The positions in a batch of the fields that its checksum omits.
const (
	lengthAt = 8
	epochAt  = 12
	magicAt  = 16
)

// flipRecord flips a bit in a segment, under a running broker or a stopped one.
func flipRecord(m *machine, rng *random, d time.Duration) {
	if rng.chance(0.7) {
		m.tamper(rng, d, func() { m.flipRecordLocked(rng, false) })
		return
	}
	wait(m.w.ctx, rng.between(1, time.Microsecond)) // at an instant of its own, no write is in progress
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	m.impair(repairBound, scrubInterval)
	m.flipRecordLocked(rng, true)
}

func (m *machine) flipRecordLocked(rng *random, running bool) {
	p, segments := m.anyPartitionLocked(rng, 1)
	if segments == nil {
		return
	}
	name := pick(rng, segments...)
	data := m.readLocked(name)
	var batches []record.Batch
	var starts []int
	for s, at := record.Split(data), 0; s.Next() && s.Batch().Check() == nil; at += len(s.Batch()) {
		batches, starts = append(batches, s.Batch()), append(starts, at)
	}
	if len(batches) == 0 || slices.ContainsFunc(m.corrupt, func(c corruptBatch) bool { return bytes.Contains(data, c.data) }) {
		return
	}
	i := rng.IntN(len(batches))
	b := batches[i]
	at := rng.IntN(pick(rng, len(b), record.BatchHeaderSize, magicAt+1))
	// Without a hash, only the neighboring batches reveal a wrong offset or epoch.
	between := i > 0 && i+1 < len(batches) && batches[i-1].LeaderEpoch() == batches[i+1].LeaderEpoch() && p.Topic == eventsTopic
	revealed := starts[i] < m.hashedLocked(name) || between || (at >= lengthAt && at < epochAt)
	if (running && at <= magicAt) || (at < magicAt && !revealed) {
		at = magicAt + 1 + rng.IntN(len(b)-magicAt-1)
	}
	// Recovery may truncate the log there, so the rest of it needs a copy too.
	log := m.imageLocked().logLocked(p.partitionID)
	if m.spareCopyLocked(p, log[len(log.below(b.BaseOffset())):]) {
		m.flipLocked(name, data, starts[i]+at, rng.IntN(8))
		m.corrupt = append(m.corrupt, corruptBatch{partitionID: p.partitionID, data: b})
	}
}

// removeSegments removes the first segments of a stopped replica, one in the middle
// or the last, with or without their indexes.
func removeSegments(m *machine, rng *random, d time.Duration) {
	m.tamper(rng, d, func() { m.removeSegmentsLocked(rng) })
}

// loseManifest corrupts or removes the manifest of a stopped replica, or removes its marker. Together
// with damage to the same replica, that is beyond the fault model.
func loseManifest(m *machine, rng *random, d time.Duration) {
	m.tamper(rng, d, func() {
		p, _ := m.anyPartitionLocked(rng, 1)
		for _, name := range m.partitionFilesLocked(p.partitionID, manifest.FileName) {
			if data := m.readLocked(name); rng.chance(0.5) {
				m.flipLocked(name, data, rng.IntN(len(data)), rng.IntN(8))
				continue
			}
			// Like a shell's *barnabas*, the last leaves hidden files, such as the one on expired tombstones.
			pattern := pick(rng, manifest.FileName, "*.deleted", "barnabas*")
			m.w.history.add("fault", "remove %s in %s on %s", pattern, path.Dir(name), m.name)
			m.removeMatchingLocked(path.Dir(name), pattern)
		}
	})
}

// loseEpochs is removeSegments, and also ruins the epoch checkpoint of that replica.
func loseEpochs(m *machine, rng *random, d time.Duration) {
	m.tamper(rng, d, func() {
		dir := m.removeSegmentsLocked(rng)
		name := path.Join(dir, "leader-epoch-checkpoint")
		text := string(m.readLocked(name))
		lines := strings.Split(text, "\n")
		if dir == "" || len(lines) < 4 {
			return
		}
		switch rng.IntN(4) {
		case 0:
			m.w.history.add("fault", "remove %s on %s", name, m.name)
			m.w.must(m.disk.Remove(name))
		case 1:
			m.overwriteLocked(name, text[:rng.IntN(len(text))])
		case 2:
			for data, n := []byte(text), 0; n < 3; n++ {
				m.flipLocked(name, data, rng.IntN(len(data)), rng.IntN(4))
			}
		default: // as retention would move it
			first := path.Base(slices.Min(append(m.filesLocked(dir, "*.log"), "~")))
			base, _ := strconv.Atoi(strings.TrimSuffix(first, ".log"))
			epoch, _, _ := strings.Cut(lines[2], " ")
			lines[2] = fmt.Sprint(epoch, " ", base)
			m.overwriteLocked(name, strings.Join(lines, "\n"))
		}
	})
}

// removeSegmentsLocked returns the partition directory, or nothing if it has removed no file.
func (m *machine) removeSegmentsLocked(rng *random) string {
	p, segments := m.anyPartitionLocked(rng, pick(rng, 2, 3, 3))
	if segments == nil {
		return ""
	}
	n := len(segments)
	i := rng.IntN(n)
	gone := pick(rng, segments[:min(i+1, n-1)], segments[i:i+1], segments[i:i+1])
	// After a crash, a segment that was never fsynced can go unnoticed.
	last, dir := gone[len(gone)-1], path.Dir(gone[0])
	listed := m.hashedLocked(last) > 0
	if !listed && (last != segments[n-1] || !m.imageLocked().cleanShutdown() || m.process.degraded.Load()) {
		return ""
	}
	var lost entries
	for _, name := range gone {
		lost = append(lost, readFiles(m.disk, dir, path.Base(name), m.corrupt...)...)
	}
	if !m.spareCopyLocked(p, lost) {
		return ""
	}
	suffix := pick(rng, ".log", ".*")
	for _, name := range gone {
		m.w.history.add("fault", "remove %s on %s", strings.TrimSuffix(name, ".log")+suffix, m.name)
		for _, file := range m.filesLocked(dir, strings.TrimSuffix(path.Base(name), ".log")+suffix) {
			m.w.must(m.disk.Remove(file))
		}
	}
	m.w.must(m.disk.SyncDir(dir))
	return dir
}

// swapSegments swaps two listed segments of a stopped replica, or copies one of another
// partition over one.
func swapSegments(m *machine, rng *random, d time.Duration) {
	m.tamper(rng, d, func() {
		p, segments := m.anyPartitionLocked(rng, 2)
		if segments == nil {
			return
		}
		dir := path.Dir(segments[0])
		unlisted := func(name string) bool { return path.Dir(name) != dir || m.hashedLocked(name) < len(m.readLocked(name)) }
		if segments = slices.DeleteFunc(segments, unlisted); len(segments) == 0 {
			return
		}
		q, sources := m.anyPartitionLocked(rng, 1)
		if len(segments) > 1 && rng.chance(0.5) || q.partitionID == p.partitionID {
			q, sources = p, segments
		}
		to, from := pick(rng, segments...), pick(rng, sources...)
		moves := [][2]string{{from, to}}
		if q.partitionID == p.partitionID {
			moves = append(moves, [2]string{to, from})
		}
		var lost entries
		content := map[string][]byte{}
		for _, move := range moves {
			data := m.readLocked(move[0])
			if slices.ContainsFunc(m.corrupt, func(c corruptBatch) bool { return c.wrongIn(move[0]) && bytes.Contains(data, c.data) }) {
				return // it might return to its place, where it would count as corrupt
			}
			content[move[1]] = data
			lost = append(lost, readFiles(m.disk, dir, path.Base(move[1]), m.corrupt...)...)
		}
		if from == to || !hasRecords(content[to]) || !m.spareCopyLocked(p, lost) {
			return
		}
		for _, move := range moves {
			m.w.history.add("fault", "put the content of %s into %s on %s", move[0], move[1], m.name)
			m.w.must(vfs.WriteFileAtomic(m.disk, move[1], content[move[1]], 0o644, true))
			if len(moves) == 1 || move[0] < move[1] || p.Topic == eventsTopic { // a cleaner may move batches to an earlier segment
				m.corrupt = append(m.corrupt, corruptBatch{p.partitionID, content[move[1]], path.Base(move[1])})
			}
		}
	})
}

// hasRecords reports whether a segment has more than markers, which partitions have in common.
func hasRecords(data []byte) bool {
	for s := record.Split(data); s.Next() && s.Batch().Check() == nil; {
		if !s.Batch().Control() && s.Batch().Count() > 0 {
			return true
		}
	}
	return false
}

// remount drops the pages that were not fsynced, without a reboot.
func remount(m *machine, rng *random, d time.Duration) {
	// The kernel has written the older pages back, and the newest records are in no checkpoint.
	m.w.mu.Lock()
	m.w.must(m.disk.SyncAll("/"))
	m.w.mu.Unlock()
	m.w.wakeClients()
	wait(m.w.ctx, rng.between(0, 30*m.w.net.latency))
	m.tamper(rng, d, func() {
		m.w.history.add("fault", "the volume of %s failed and is mounted again", m.name)
		m.damageLocked(m.disk.CrashClone(pick(rng, vfs.LoseUnsynced, vfs.LoseSome), rng.Rand))
	})
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	m.process.exitLocked(0) // a failed volume allows no clean shutdown
}

// awaitRepairs waits until the scrubbers have seen every segment and no corrupt batch
// is left. The other invariants then apply to all replicas.
func (c *client) awaitRepairs() bool {
	w := c.w
	w.mu.Lock()
	tampered := w.tampered
	w.mu.Unlock()
	if !tampered {
		return true
	}
	wait(w.ctx, scrubInterval+time.Second)
	return c.eventually(func() error {
		for _, p := range w.tree.partitions() {
			if name := w.corruptFile(p); name != "" {
				return fmt.Errorf("%s is not repaired; why: %s", name, c.why(p.Topic))
			}
		}
		for _, topic := range w.tamperedTopics() {
			if why := c.why(topic); strings.Contains(why, " are missing on ") || strings.Contains(why, " are corrupt on ") {
				return fmt.Errorf("%s is not repaired; why: %s", topic, why)
			}
		}
		return c.healthy()
	})
}

func (w *world) tamperedTopics() (topics []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.machines {
		for p := range m.tampered {
			topics = append(topics, p.Topic)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// corruptFile names a segment of the partition's replicas that holds a flipped bit.
func (w *world) corruptFile(p partition) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range p.Replicas {
		m := w.machines[id-1]
		for _, b := range m.corrupt {
			for _, name := range m.partitionFilesLocked(p.partitionID, "*.log") {
				if b.partitionID == p.partitionID && b.wrongIn(name) && bytes.Contains(m.readLocked(name), b.data) {
					return name + " on " + m.name
				}
			}
		}
	}
	return ""
}
