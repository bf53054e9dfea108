package storage

import (
	"path/filepath"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// CorrectedTopicID is TopicID for a caller that knows the topic's id. It first rewrites
// a partition.metadata that holds a corrupt copy of that id.
func (l *Log) CorrectedTopicID(want wire.UUID) wire.UUID {
	has := l.TopicID()
	if has != want && !has.IsZero() && resembles(has, want) {
		l.RewriteTopicID(want)
	}
	return l.TopicID()
}

// resembles reports whether has is a corrupt copy of want. Fewer than one in 10^12 pairs
// of random ids agree in half of their characters.
func resembles(has, want wire.UUID) bool {
	return generated(want) && 2*commonCharacters(has, want) >= randomIDLength || oneCharacterApart(has.String(), want.String())
}

// generated reports whether an id looks like a random version 4 UUID, as brokers generate.
func generated(id wire.UUID) bool {
	distinct := map[rune]bool{}
	for _, c := range id.String() {
		distinct[c] = true
	}
	return id[6]>>4 == 4 && id[8]>>6 == 2 && len(distinct) > 8
}

func commonCharacters(a, b wire.UUID) (n int) {
	x, y := a.String(), b.String()
	for i := range len(x) {
		if x[i] == y[i] {
			n++
		}
	}
	return n
}

// TopicIDLooksCorrupt reports whether the log's id is unlikely to be any topic's: no broker
// generates one like it, or it has more in common with want than 1 in 10,000 ids has.
func (l *Log) TopicIDLooksCorrupt(want wire.UUID) bool {
	has := l.TopicID()
	return has != want && !has.IsZero() && generated(want) && (!generated(has) || commonCharacters(has, want) >= 6)
}

// RewriteTopicID replaces the id in partition.metadata. The caller has established that
// the log belongs to that topic. A failure takes the directory offline.
func (l *Log) RewriteTopicID(id wire.UUID) {
	l.dir().log.Warn("corrupt partition.metadata; rewriting it", "partition", l.tp.String(), "found", l.TopicID().String(), "topic_id", id.String())
	if err := l.writeTopicID(id); err != nil {
		l.dir().fail(err)
	}
}

// TopicIDUnparsable reports whether partition.metadata exists but holds no id.
func (l *Log) TopicIDUnparsable() bool {
	if !l.TopicID().IsZero() {
		return false
	}
	exists, err := vfs.Exists(l.dir().fs, filepath.Join(l.path(), partitionFile))
	return err == nil && exists
}

// scrubTopicID rewrites a partition.metadata that has changed since its id was read or written.
func (l *Log) scrubTopicID() error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	id, d := l.topicID.Load(), l.dir()
	if id == nil || id.IsZero() || l.readyLoaded() != nil || l.directoryRemoved() || d.exhausted.Load() {
		return nil
	}
	found, _ := readPartitionFile(d.fs, l.path())
	if found == *id {
		return nil
	}
	d.log.Warn("corrupt partition.metadata; rewriting it", "partition", l.tp.String(), "found", found.String(), "topic_id", id.String())
	return vfs.WriteFileAtomic(d.fs, filepath.Join(l.path(), partitionFile), encodePartitionFile(*id), 0o644, true)
}

// readyToAppend loads the log and, as Kafka does, fsyncs a new topic id before the
// first record. Records that survived power loss without their id would be
// adopted by a later topic of the same name.
func (l *Log) readyToAppend() error {
	if err := l.ready(); err != nil || !l.idUnsynced.Load() {
		return err
	}
	if err := l.syncTopicID(); err != nil {
		l.dir().fail(err)
	}
	return l.Err()
}

func (l *Log) syncTopicID() error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if !l.idUnsynced.Load() || l.state.Load() != loaded || !l.dir().online() {
		return nil
	}
	err := l.syncNamed(partitionFile)
	if err == nil {
		err = l.dir().syncDir(l.path())
	}
	if err == nil {
		l.idUnsynced.Store(false)
	}
	return err
}
