package simulation

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// The faults of this file are what operators do to the files of a stopped broker.

// listedLocked returns the entry of a segment file, if the broker will rely on one.
func (m *machine) listedLocked(name string) (entry manifest.Segment, ok bool) {
	stored, err := segment.ReadStoredManifest(m.disk, path.Dir(name))
	if err != nil || !stored.Owned || stored.Manifest.Replacement != nil {
		return entry, false
	}
	for _, s := range stored.Manifest.Segments {
		if path.Base(name) == fmt.Sprintf("%020d.log", s.Base) {
			return s, true
		}
	}
	return entry, false
}

// hashedLocked returns how many of the first bytes of a segment file the manifest has hashes of.
func (m *machine) hashedLocked(name string) (n int) {
	entry, _ := m.listedLocked(name)
	for _, span := range entry.Spans {
		if !span.Hashed {
			break
		}
		n += int(span.Size)
	}
	return n
}

// eachPartitionDirLocked calls f for the directories of the partitions that exist.
func (m *machine) eachPartitionDirLocked(f func(dir string)) {
	for _, p := range m.w.tree.partitions() {
		for _, dir := range m.dirs {
			if ok, _ := vfs.Exists(m.disk, path.Join(dir, p.String())); ok {
				f(path.Join(dir, p.String()))
			}
		}
	}
}

func (m *machine) removeMatchingLocked(dir string, patterns ...string) {
	list, _ := m.disk.ReadDir(dir)
	for _, f := range list {
		if matches(f.Name(), patterns...) {
			m.w.must(m.disk.Remove(path.Join(dir, f.Name())))
		}
	}
	m.w.must(m.disk.SyncDir(dir))
}

// copyFiles gives the files new times, as cp -r does, often after a segment was removed.
func copyFiles(m *machine, rng *random, d time.Duration) {
	m.tamper(rng, d, func() {
		if rng.chance(0.7) {
			m.removeSegmentsLocked(rng)
		}
		m.w.history.add("operator", "copy the logs of %s without their times", m.name)
		m.eachPartitionDirLocked(func(dir string) {
			for _, name := range m.filesLocked(dir, "*") {
				m.w.must(m.disk.SetModTime(name, time.Now()))
			}
		})
	})
}

// savedFiles is the content of files, by path.
type savedFiles map[string][]byte

func (m *machine) backUpLocked(names ...string) savedFiles {
	b := savedFiles{}
	for _, name := range names {
		b[name] = m.readLocked(name)
	}
	return b
}

// restoreLocked skips the files of partitions that have left their directory.
func (m *machine) restoreLocked(b savedFiles) {
	for name, data := range b {
		if ok, _ := vfs.Exists(m.disk, path.Dir(name)); ok {
			m.w.must(vfs.WriteFileAtomic(m.disk, name, data, 0o644, true))
		}
	}
}

// eventsDirLocked picks a partition of eventsTopic, whose records all stay, and its directory here.
func (m *machine) eventsDirLocked(rng *random) (partition, string) {
	all := m.w.tree.partitions()
	for _, i := range rng.Perm(len(all)) {
		if names := m.partitionFilesLocked(all[i].partitionID, "*.log"); all[i].Topic == eventsTopic && len(names) > 0 {
			return all[i], path.Dir(names[0])
		}
	}
	return partition{}, ""
}

// restoreByGlob copies the visible files of a partition directory, and later copies them back over it.
func restoreByGlob(m *machine, rng *random, d time.Duration) {
	var saved savedFiles
	var p partition
	var dir string
	var before entries
	m.tamper(rng, d/4, func() {
		if p, dir = m.eventsDirLocked(rng); dir == "" {
			return
		}
		list, _ := m.disk.ReadDir(dir)
		saved, before = savedFiles{}, m.imageLocked().logLocked(p.partitionID)
		for _, f := range list {
			if !strings.HasPrefix(f.Name(), ".") {
				saved[path.Join(dir, f.Name())] = m.readLocked(path.Join(dir, f.Name()))
			}
		}
	})
	wait(m.w.ctx, d/4+rng.between(2*time.Second, 10*time.Second))
	m.tamper(rng, d, func() {
		log := m.imageLocked().logLocked(p.partitionID)
		// Records that were truncated since would return in the middle of another history.
		continues := len(before) > 0 && len(log) >= len(before) && log[len(before)-1] == before[len(before)-1]
		if _, listed := saved[path.Join(dir, manifest.FileName)]; listed && continues && m.spareCopyLocked(p, log) {
			m.w.history.add("operator", "copy a backup over %s on %s", dir, m.name)
			m.restoreLocked(saved)
		}
	})
}

// returnPrefix moves the oldest segments of a partition away, and puts them back at the next stop.
func returnPrefix(m *machine, rng *random, d time.Duration) {
	var saved savedFiles
	m.tamper(rng, d/4, func() {
		p, dir := m.eventsDirLocked(rng)
		names := m.filesLocked(dir, "*.log")
		if len(names) < 3 {
			return
		}
		names = names[:1+rng.IntN(len(names)-2)]
		if _, listed := m.listedLocked(names[len(names)-1]); !listed || !m.spareCopyLocked(p, m.imageLocked().logLocked(p.partitionID)) {
			return
		}
		m.w.history.add("operator", "move %d segments out of %s on %s", len(names), dir, m.name)
		saved = m.backUpLocked(names...)
		for _, name := range names {
			m.removeMatchingLocked(dir, path.Base(name))
		}
	})
	wait(m.w.ctx, d/4+rng.between(0, 5*time.Second))
	m.tamper(rng, d, func() {
		m.w.history.add("operator", "put %d segments back on %s", len(saved), m.name)
		m.restoreLocked(saved)
	})
}

// rollBack leaves the logs as a run of Kafka would: with earlier manifests and no ownership markers.
func rollBack(m *machine, rng *random, d time.Duration) {
	var manifests []string
	m.w.mu.Lock()
	m.eachPartitionDirLocked(func(dir string) { manifests = append(manifests, m.filesLocked(dir, manifest.FileName)...) })
	saved := m.backUpLocked(manifests...)
	m.w.mu.Unlock()
	wait(m.w.ctx, rng.between(0, 15*time.Second))
	m.tamper(rng, d, func() {
		m.w.history.add("operator", "%s returns from a rollback", m.name)
		m.restoreLocked(saved)
		m.eachPartitionDirLocked(func(dir string) { m.removeMatchingLocked(dir, "*.deleted") })
	})
}

// storedBatchesLocked returns the valid batches in all files of a partition, also the quarantined ones.
func (m *machine) storedBatchesLocked(p partition) (all []record.Batch, content []byte) {
	names := m.partitionFilesLocked(p.partitionID, "*.log", "*.cut")
	for _, dir := range m.dirs {
		names = append(names, m.filesLocked(dir, "set-aside."+p.String()+".*")...)
	}
	for _, name := range names {
		data := m.readLocked(name)
		for s := record.Split(data); s.Next(); {
			if s.Batch().Check() == nil {
				all = append(all, s.Batch())
			}
		}
		content = append(content, data...)
	}
	return all, content
}

// Faults beyond the fault model may leave records unreadable, but each replica keeps those that it has.
//
//race:off repeats the simulation with further seeds
func TestCoincidencesDeleteNothing(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			onIdleCluster(t, 1, func(c *client) error { return c.survivesCoincidence(rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func (c *client) survivesCoincidence(rng *rand.Rand) error {
	w := c.w
	c.eventually(func() error { return c.setConfig(eventsTopic, "segment.ms", "1000").Err() })
	p, replicas := w.replicasOf(eventsTopic)
	c.write(p, 16, 400*time.Millisecond)
	w.shutDown(replicas...)
	kept := map[*machine][]record.Batch{}
	w.mu.Lock()
	for _, m := range replicas {
		for range 3 {
			names := m.partitionFilesLocked(p.partitionID, "*.log")
			name := names[rng.IntN(len(names))]
			switch data := m.readLocked(name); rng.IntN(5) {
			case 0:
				m.removeMatchingLocked(path.Dir(name), "barnabas*", "leader-epoch-checkpoint")
				m.removeMatchingLocked(path.Dir(path.Dir(name)), ".kafka_cleanshutdown", "recovery-point-offset-checkpoint")
			case 1:
				m.removeMatchingLocked(path.Dir(name), path.Base(name))
			case 2:
				m.overwriteLocked(name, string(m.readLocked(names[0])))
			default:
				m.flipLocked(name, data, rng.IntN(min(len(data), 80)), rng.IntN(8))
			}
		}
		kept[m], _ = m.storedBatchesLocked(p)
	}
	w.mu.Unlock()
	w.startUp(replicas...)
	wait(w.ctx, 90*time.Second)
	w.mu.Lock()
	defer w.mu.Unlock()
	for m, batches := range kept {
		_, content := m.storedBatchesLocked(p)
		for _, b := range batches {
			if !bytes.Contains(content, b[magicAt:]) {
				return fmt.Errorf("%s has deleted the batch at offset %d", m.name, b.BaseOffset())
			}
		}
	}
	return nil
}
