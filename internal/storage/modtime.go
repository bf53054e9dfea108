package storage

import (
	"errors"
	"io/fs"
	"time"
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
