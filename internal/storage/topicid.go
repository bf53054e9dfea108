package storage

import "barnabas/internal/protocol/wire"

// CorrectedTopicID is TopicID for a caller that knows the topic's id. It first rewrites
// a partition.metadata that holds a corrupt copy of that id.
func (l *Log) CorrectedTopicID(want wire.UUID) wire.UUID {
	has := l.TopicID()
	if has == want || has.IsZero() || !oneCharacterApart(has.String(), want.String()) {
		return has
	}
	l.dir().log.Warn("corrupt partition.metadata; rewriting it", "partition", l.tp.String(), "found", has.String(), "topic_id", want.String())
	if err := l.writeTopicID(want); err != nil {
		l.dir().fail(err)
	}
	return l.TopicID()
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
