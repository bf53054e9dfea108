package broker

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"

	"barnabas/internal/sys/vfs"
)

// spoolFile is unlinked at once, so a crash leaves at most an empty file.
const spoolFile = ".barnabas_spool"

// openSpool is server.Options.OpenSpool. It uses a log directory, because the system's
// temporary directory may be in memory, or less protected than the records need.
func (b *Broker) openSpool() (vfs.File, int64, error) {
	err, full := errors.New("every log directory is offline or full"), b.storage.FullDirs()
	for _, d := range b.storage.Dirs() {
		if d.Err != nil || slices.Contains(full, d.Path) {
			continue
		}
		var file vfs.File
		name := filepath.Join(d.Path, spoolFile)
		if file, err = b.fs.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600); err != nil {
			continue
		}
		if err = b.fs.Remove(name); err != nil {
			file.Close()
			continue
		}
		if free, total, err := b.fs.Free(d.Path); err == nil && total > 0 {
			return file, free / 10, nil
		}
		return file, math.MaxInt64, nil
	}
	return nil, 0, err
}
