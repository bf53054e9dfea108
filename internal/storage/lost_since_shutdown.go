package storage

// Shortened loads the log, and reports whether it has ended below the offset of the last
// clean shutdown ever since. [Survey] cannot see that in a log that is not loaded.
func (l *Log) Shortened() bool {
	if l.ready() != nil {
		return false
	}
	if l.EndOffset() >= l.endAtShutdown.Load() {
		l.ForgetShortened()
	}
	return l.endAtShutdown.Load() > 0
}

// ForgetShortened makes Shortened report false from now on.
func (l *Log) ForgetShortened() { l.endAtShutdown.Store(-1) }
