package simulation

import (
	"bytes"
	"cmp"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// entry is a record or a transaction marker in a log.
type entry struct {
	offset        int64
	leaderEpoch   int32
	id            int // of the message; 0 for markers and in internal topics
	producer      int64
	transactional bool
	marker        marker
}

type marker int8

const (
	noMarker marker = iota
	abortMarker
	commitMarker
)

// entries is a log in order of offsets.
type entries []entry

// decode returns the entries of the leading valid batches, and the next offset.
func decode(batches []byte) (log entries, next int64) {
	for s := record.Split(batches); s.Next() && s.Batch().Check() == nil; {
		b := s.Batch()
		err := b.Each(1<<20, func(r *record.Record) error {
			e := entry{offset: r.Offset, leaderEpoch: b.LeaderEpoch(), producer: b.ProducerID(), transactional: b.Transactional()}
			if b.Control() {
				e.marker = abortMarker + marker(r.Key[3])
			} else if _, id, ok := r.Headers.Next(); ok {
				e.id, _ = strconv.Atoi(string(id))
			}
			log = append(log, e)
			return nil
		})
		if err != nil {
			break
		}
		next = b.NextOffset()
	}
	return log, next
}

func (log entries) search(offset int64) (int, bool) {
	return slices.BinarySearchFunc(log, offset, func(e entry, offset int64) int { return cmp.Compare(e.offset, offset) })
}

func (log entries) at(offset int64) (entry, bool) {
	if i, ok := log.search(offset); ok {
		return log[i], true
	}
	return entry{}, false
}

func (log entries) below(offset int64) entries {
	i, _ := log.search(offset)
	return log[:i]
}

// covers reports whether the log holds e, or has cleaned up its offset. A log that
// continues in an earlier epoch never had it.
func (log entries) covers(e entry) bool {
	i, found := log.search(e.offset)
	return i < len(log) && (log[i] == e || !found && log[i].leaderEpoch >= e.leaderEpoch)
}

// committed returns the records that the log's own markers make visible.
func (log entries) committed() (visible entries) {
	next := map[int64]marker{}
	for _, e := range slices.Backward(log) {
		if e.marker != noMarker {
			next[e.producer] = e.marker
		} else if !e.transactional || next[e.producer] == commitMarker {
			visible = append(visible, e)
		}
	}
	slices.Reverse(visible)
	return visible
}

// readFiles decodes the files of a directory that match a pattern, without the
// help of package storage. A missing directory holds nothing, nor does a corrupt batch.
func readFiles(disk *vfs.Mem, dir, pattern string, corrupt ...corruptBatch) (log entries) {
	files, _ := disk.ReadDir(dir)
	for _, f := range files {
		if ok, _ := path.Match(pattern, f.Name()); ok {
			data, _ := vfs.ReadFile(disk, path.Join(dir, f.Name()), math.MaxInt32)
			for _, b := range corrupt {
				if b.wrongIn(f.Name()) {
					data = bytes.Replace(data, b.data, nil, 1)
				}
			}
			part, _ := decode(data)
			log = append(log, part...)
		}
	}
	return log
}

// image is a copy of a machine's disk at one instant.
type image struct {
	m    *machine
	disk *vfs.Mem
}

func (m *machine) imageLocked() image { return image{m, m.disk.Backup()} }

// logLocked returns the machine's replica of a partition.
func (i image) logLocked(p partitionID) (log entries) {
	// A marker with a flipped offset can equal one of another partition.
	corrupt := slices.DeleteFunc(slices.Clone(i.m.corrupt), func(c corruptBatch) bool { return c.partitionID != p })
	for _, dir := range i.m.dirs {
		dir = path.Join(dir, p.String())
		meta, _ := vfs.ReadFile(i.disk, path.Join(dir, "partition.metadata"), 1<<10)
		if _, id, _ := strings.Cut(string(meta), "topic_id: "); len(id) < 22 || namesTopic(id[:22], p.topicID) {
			log = slices.Concat(log, readFiles(i.disk, dir, "*.log", corrupt...), readFiles(i.disk, dir, "*.log.swap", corrupt...))
		}
	}
	slices.SortStableFunc(log, func(a, b entry) int { return cmp.Compare(a.offset, b.offset) })
	log = slices.Compact(log)
	if hole, ok := i.m.torn[p.TopicPartition]; ok {
		return log.below(hole)
	}
	return log
}

// namesTopic compares ids as a broker does: the last character has four unused bits.
func namesTopic(text string, id wire.UUID) bool {
	parsed, err := wire.ParseUUID(text)
	return err == nil && parsed == id
}

// setAside returns what the machine has truncated from a partition and kept.
func (i image) setAside(p partitionID) (log entries) {
	for _, dir := range i.m.dirs {
		log = append(log, readFiles(i.disk, dir, "set-aside."+p.String()+".*.records")...)
	}
	return log
}

// damageLocked replaces the disk of a machine that is down, and tells the ledger
// of each record whose last copy on a replica went with it.
func (m *machine) damageLocked(damaged *vfs.Mem) {
	w := m.w
	images := map[int32]image{}
	for _, other := range w.machines {
		images[int32(other.host)] = other.imageLocked()
	}
	old := images[int32(m.host)]
	m.disk = damaged
	images[int32(m.host)] = image{m, damaged}
	for _, p := range w.tree.partitions() {
		before, after := old.logLocked(p.partitionID), image{m, damaged}.logLocked(p.partitionID)
		var lost entries
		if i := slices.IndexFunc(before, func(e entry) bool { kept, ok := after.at(e.offset); return !ok || kept != e }); i >= 0 {
			lost = before[i:]
			m.torn[p.TopicPartition] = lost[0].offset
			w.history.detail("disk", "%s loses offsets %d-%d of %v", m.name, lost[0].offset, lost[len(lost)-1].offset, p)
		}
		for _, id := range p.Replicas {
			// A replica that a reassignment moves may be deleted at any moment.
			moving := slices.Contains(p.Adding, id) || slices.Contains(p.Removing, id)
			if len(lost) > 0 && (!moving || slices.Contains(p.ISR, id)) {
				lost = slices.DeleteFunc(lost, images[id].logLocked(p.partitionID).covers)
			}
		}
		remote := w.remote.complete(p.partitionID, nil)
		holdsRecords := func(id int32) bool { return len(images[id].logLocked(p.partitionID)) > 0 }
		if slices.ContainsFunc(lost, remote.covers) && slices.ContainsFunc(p.Replicas, holdsRecords) {
			// While the store is down, only an empty log shows that it ends before its remote records.
			w.history.add("disk", "the replicas of %v have lost records that only the store still has", p)
			w.ledger.update(p.partitionID, func(a *account) { a.onlyRemote = true })
		}
		lost = slices.DeleteFunc(lost, remote.covers)
		if len(lost) > 0 {
			w.history.add("disk", "the last copy of offsets %d-%d of %v is destroyed", lost[0].offset, lost[len(lost)-1].offset, p)
			w.ledger.destroy(p.partitionID, lost)
		}
		w.ledger.noteSetAside(p.partitionID, old.setAside(p.partitionID))
	}
}
