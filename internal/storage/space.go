package storage

import "log/slog"

// A disk that runs full takes no more records before the last bytes are gone:
// what the log directory needs besides (indexes, checkpoints, the clean mark)
// still finds room, and so no write fails halfway. Reads go on. Records are taken
// again when there is room, twice what is kept free.
const (
	leastFree = 16 << 20
	mostFree  = 256 << 20
)

// The cleaner goes on in a full directory, where it may be all that can make room,
// but takes no more than half of what is kept free.

// keepFree is how much of a disk stays free: a hundredth, within bounds.
func keepFree(total int64) int64 { return min(max(total/100, leastFree), mostFree) }

// checkSpace looks how full the disk is.
func (d *logDir) checkSpace() {
	free, total, err := d.fs.Free(d.path)
	if err != nil {
		return // not known: writes fail when they fail
	}
	keep := keepFree(total)
	d.sinceCheck.Store(0)
	d.tight.Store(free < 2*keep+reserveStep)
	d.scarce.Store(free < keep/2)
	d.noRoom.Store(free < keep/16)
	switch was := d.full.Load(); {
	case !was && free < keep:
		d.full.Store(true)
		d.log.Error("disk is almost full; rejecting writes", slog.String("dir", d.path), "free_bytes", free, "required_bytes", 2*keep)
	case was && free >= 2*keep:
		d.full.Store(false)
		d.log.Info("disk space recovered; accepting writes", "dir", d.path, "free_bytes", free)
	}
}

// wrote counts what was appended, and looks at the disk before much more was
// than a tick of the clock would notice.
func (d *logDir) wrote(n int) {
	if d.sinceCheck.Add(int64(n)) > leastFree/4 {
		d.checkSpace()
	}
}

// giveBackRoom gives back what was reserved for records to come in a disk that gets
// full; preallocate asks for it whatever it costs.
func (d *logDir) giveBackRoom() error {
	for _, l := range d.logs() {
		if l.dir() != d || l.state.Load() != loaded || l.config.Load().Preallocate || !l.active().reserved.Load() {
			continue
		}
		if err := l.giveBackRoom(); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) giveBackRoom() error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	l.beginWork()
	defer l.endWork()
	if l.state.Load() != loaded {
		return nil
	}
	active := l.active()
	active.room = 0
	return active.unreserve(l.dir().fs)
}

// DiskFull reports whether the log rejects appends for lack of disk space.
func (l *Log) DiskFull() bool { return l.dir().full.Load() }

// FullDirs returns the log directories that take no records until there is room.
func (m *Manager) FullDirs() (paths []string) {
	for _, d := range m.dirs {
		if d.full.Load() {
			paths = append(paths, d.path)
		}
	}
	return paths
}
