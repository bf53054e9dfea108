package storage

import (
	"errors"
	"io/fs"
	"time"

	"barnabas/internal/storage/segment"
)

// keepModTime gives a segment's file its earlier modification time, by which retention expires
// records without timestamps. Only a file's owner may do that, and some file systems cannot. The
// later time then merely delays retention.
func (d *logDir) keepModTime(name string, t time.Time) error {
	err := d.FS().SetModTime(name, t)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) {
		d.log.Debug("failed to keep the modification time", "file", name, "err", err)
		return nil
	}
	return err
}

// correctModTime follows a write to a segment without timestamps. If the machine's clock is behind,
// the segment would otherwise expire as soon as that is corrected.
func (d *logDir) correctModTime(s *segment.Segment) {
	now := d.now()
	stamp := d.stamp(now)
	if !stamp.After(now) {
		return
	}

	if err := d.keepModTime(s.Path(), stamp); err != nil { // the write itself has succeeded
		d.events.Warn("failed to correct the modification time", "file", s.Path(), "err", err)
	}
}
