package storage

import "time"

// checkSpace measures the free space. No append calls it.
func (d *logDir) checkSpace() { d.space.Measure(d.FS()) }

// appended counts the bytes of an append. If they are many, it updates the estimate and has the
// directory's goroutine measure again.
func (d *logDir) appended(n int) {
	isDue := d.space.Wrote(n)
	if isDue {
		d.space.Estimate()
		d.measure.Wake()
	}
}

// wrote is appended for the cleaner and for repairs, which can wait for the measurement.
func (d *logDir) wrote(n int) {
	isDue := d.space.Wrote(n)
	if isDue {
		d.checkSpace()
	}
}

// releaseReserved releases the space reserved ahead of active segments on a nearly
// full disk, except for topics with preallocate.
func (d *logDir) releaseReserved() error {
	for _, l := range d.logs() {
		if l.dir() != d || l.state.Load() != loaded || l.config.Load().Preallocate || !l.segments.Active().Reserved.Load() {
			continue
		}
		if err := l.releaseReserved(); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) releaseReserved() error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	l.blockAppends()
	defer l.unblockAppends()
	if l.state.Load() != loaded {
		return nil
	}
	active := l.segments.Active()
	active.ReservedTo.Store(0)
	return l.dir().unreserve(active)
}

// DiskFull reports whether the log rejects appends for lack of disk space.
func (l *Log) DiskFull() bool { return l.dir().space.Full() }

// DiskExhausted reports whether the reserve is gone too, so that even a truncation could fail.
func (l *Log) DiskExhausted() bool { return l.dir().space.Exhausted() }

// FullDirs returns the log directories that reject appends for lack of disk space.
func (m *Manager) FullDirs() (paths []string) {
	for _, d := range m.dirs {
		if d.space.Full() {
			paths = append(paths, d.Path())
		}
	}
	return paths
}

// RecentlyFullDirs returns the log directories that have rejected appends for lack of disk space at any
// moment within the last period.
func (m *Manager) RecentlyFullDirs(period time.Duration) (paths []string) {
	for _, d := range m.dirs {
		if d.space.WasFull(period) {
			paths = append(paths, d.Path())
		}
	}
	return paths
}

// OnlineDirs returns the log directories that have not failed.
func (m *Manager) OnlineDirs() (paths []string) {
	for _, d := range m.dirs {
		if d.Online() {
			paths = append(paths, d.Path())
		}
	}
	return paths
}
