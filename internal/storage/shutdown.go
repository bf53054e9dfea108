package storage

import (
	"path/filepath"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// closeFailed handles an error of the shutdown. A directory that only lacks space stays online,
// so that its other logs are still fsynced.
func (d *logDir) closeFailed(err error) {
	if d.failUnlessFull(err) && !d.unfinished.Swap(true) {
		d.log.Warn("no disk space for a clean shutdown; the next startup recovers the logs", "dir", d.Path(), "err", err)
	}
}

// saveLastCheckpoints writes the checkpoints of the closed logs, as far as there is space.
func (d *logDir) saveLastCheckpoints() error {
	for _, err := range []error{
		d.refresh(&d.highWatermarks, true, highWatermarkOf),
		d.refresh(&d.recoveryPoints, true, recoveryPointOf),
		d.refresh(&d.starts, true, raisedStartOf),
	} {
		if err != nil {
			d.closeFailed(err)
		}
	}
	return d.Err()
}

// markClean writes the clean shutdown marker, as Kafka 3.9 does in ZooKeeper mode, unless a file
// that the marker vouches for did not fit.
func (d *logDir) markClean() error {
	if d.unfinished.Load() {
		return nil
	}
	name := filepath.Join(d.Path(), layout.CleanFile)
	err := vfs.WriteFileAtomic(d.FS(), name, []byte(`{"version":0,"brokerEpoch":-1}`), 0o644, true)
	if vfs.NoSpace(err) { // Kafka 2.8's marker is empty, and so needs no block
		err = vfs.WriteFileAtomic(d.FS(), name, nil, 0o644, true)
	}
	if vfs.NoSpace(err) {
		d.closeFailed(err)
		return nil
	}
	return err
}
