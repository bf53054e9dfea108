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
	a, b := has.String(), want.String()
	same, distinct := 0, map[byte]bool{}
	for i := range len(b) {
		if distinct[b[i]] = true; a[i] == b[i] {
			same++
		}
	}
	random := want[6]>>4 == 4 && want[8]>>6 == 2 && len(distinct) > 8 // a version 4 UUID, as Kafka generates
	return random && 2*same >= len(b) || oneCharacterApart(a, b)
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
