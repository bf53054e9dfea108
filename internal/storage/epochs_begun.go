package storage

// A batch's CRC omits its leader epoch. Until the checkpoint has an epoch, its first batch is the
// only evidence for it, and a lowered epoch there looks like the previous one. So the checkpoint is
// written at once, in the background and without an fsync.

// noteEpochLocked is called with the epoch of each appended batch. The caller holds l.mu.
func (l *Log) noteEpochLocked(epoch int32) {
	if epoch == l.mu.appendedEpoch || l.copying {
		return
	}
	l.mu.appendedEpoch = epoch
	l.dir().begun.Add(l)
}

// saveBegunEpochs writes the checkpoints of the logs that have begun an epoch. The next tick
// covers those that it skips.
func (d *logDir) saveBegunEpochs() {
	for l := range d.begun.Take() {
		if l.dir() != d || !d.Online() || d.space.Exhausted() {
			continue
		}
		if err := l.saveEpochsSoon(); err != nil {
			d.failUnlessFull(err)
		}
	}
}
