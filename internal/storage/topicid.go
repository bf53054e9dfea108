package storage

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
