package partdir

import (
	"os"
	"slices"

	"barnabas/internal/storage/layout"
)

// ReadTail returns up to size bytes from the end of the last segment that has any.
func (d *Dir) ReadTail(size int64) ([]byte, error) {
	entries, err := d.List() // sorted by name, and so by offset
	if err != nil {
		return nil, err
	}
	for _, e := range slices.Backward(entries) {
		if _, isSegment := layout.ParseOffsetName(e.Name(), layout.LogSuffix); !isSegment {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return nil, err
		}
		if info.Size() == 0 {
			continue
		}

		f, err := d.disk.FS().OpenFile(d.Join(e.Name()), os.O_RDONLY, 0)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		tail := make([]byte, min(size, info.Size()))
		_, err = f.ReadAt(tail, info.Size()-int64(len(tail)))
		return tail, err
	}
	return nil, nil
}
