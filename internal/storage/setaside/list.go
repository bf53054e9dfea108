// Package setaside names, counts and expires the files of truncated records.
//
// Truncated records are kept in the log directory, one file per segment, in the
// format of a segment:
//
//	set-aside.<topic>-<partition>.<unix ms>.<first offset>-<last offset>[.held].records
//
// They are plain files because Kafka exits on a directory that is not a partition.
// They are outside the partition's directory so that they survive a reassignment
// and are found at startup without loading any log.
package setaside

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/logburst"
	"barnabas/internal/sys/vfs"
)

const (
	prefix = "set-aside."
	suffix = ".records"
)

// MaxTopic is the length to which a topic is shortened, so that the file's name is valid.
const MaxTopic = 160

// Name gives f a path in a log directory that is not in use.
func Name(fsys vfs.FS, dir string, f *layout.SetAsideFile) error {
	ending := suffix
	if f.Held {
		ending = layout.HeldInfix + suffix
	}
	for ms := f.Time.UnixMilli(); ; ms++ {
		f.Path = filepath.Join(dir, fmt.Sprintf("%s%s.%d.%020d-%d%s", prefix, f.Partition, ms, f.First, f.Last, ending))
		exists, err := vfs.Exists(fsys, f.Path)
		if err == nil && !exists { // startup removes an unfinished file only in the background
			exists, err = vfs.Exists(fsys, f.Path+layout.TmpSuffix)
		}
		if err != nil || !exists {
			return err
		}
	}
}

// List is the set-aside files of a log directory.
type List struct {
	mu struct { // a leaf
		sync.Mutex
		files            []layout.SetAsideFile
		total, committed int64 // records since startup
	}
}

// Stats counts truncated records by their offsets, so transaction markers
// and compacted offsets count too.
type Stats struct {
	Files, Bytes, Records int64 // on disk now
	TotalRecords          int64 // since startup
	TotalCommitted        int64 // the part of TotalRecords that was below the high watermark
}

// Count adds the list's figures to s.
func (l *List) Count(s *Stats) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.mu.files {
		s.Files++
		s.Bytes += f.Size
		s.Records += f.Records()
	}
	s.TotalRecords += l.mu.total
	s.TotalCommitted += l.mu.committed
}

// Add registers a new file, and returns how many of its records were below the high watermark.
func (l *List) Add(f layout.SetAsideFile, highWatermark int64) (committed int64) {
	committed = max(min(highWatermark, f.Last+1)-f.First, 0)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.files = append(l.mu.files, f)
	l.mu.total += f.Records()
	l.mu.committed += committed
	return committed
}

// Load registers the files that earlier runs left, before the list is shared. It returns what can be
// removed: unfinished copies, whose records are still in their logs, and markers without a file.
func (l *List) Load(dir string, entries []fs.DirEntry) (leftovers []string) {
	var markers []string
	needed := map[string]bool{}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), markerPrefix) {
			markers = append(markers, filepath.Join(dir, e.Name()))
		}
		if e.IsDir() || !strings.HasPrefix(e.Name(), prefix) {
			continue
		}
		path, temporary := strings.CutSuffix(filepath.Join(dir, e.Name()), layout.TmpSuffix)
		f, ok := layout.ParseSetAsideName(path)
		if !ok {
			continue
		}
		if temporary {
			leftovers = append(leftovers, path+layout.TmpSuffix)
			continue
		}
		if info, err := e.Info(); err == nil {
			f.Size = info.Size()
		}
		l.mu.files = append(l.mu.files, f)
		needed[MarkerOf(path)] = true
	}
	orphans := slices.DeleteFunc(markers, func(marker string) bool { return needed[marker] })
	return append(leftovers, orphans...)
}

// Expire deletes files older than retentionMs, unless that is negative or they are held, and
// forgets those that an operator has removed.
func (l *List) Expire(fsys vfs.FS, log *logburst.Logger, now time.Time, retentionMs int64) {
	l.mu.Lock()
	files := slices.Clone(l.mu.files)
	l.mu.Unlock()
	gone := map[string]bool{}
	for _, f := range files {
		if exists, err := vfs.Exists(fsys, f.Path); err == nil && !exists {
			gone[f.Path] = true
			continue
		}
		if f.Held || retentionMs < 0 || now.Sub(f.Time).Milliseconds() < retentionMs {
			continue
		}
		if err := fsys.Remove(f.Path); err != nil {
			log.Warn("failed to delete expired set-aside records", "file", f.Path, "err", err)
			continue
		}
		gone[f.Path] = true
		log.Info("deleted set-aside records", "file", f.Path, "reason", "log.set.aside.retention.ms exceeded", "records", f.Records())
	}
	for _, f := range files {
		if gone[f.Path] {
			_ = fsys.Remove(MarkerOf(f.Path)) // it may have none, and the next startup removes a leftover
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.files = slices.DeleteFunc(l.mu.files, func(f layout.SetAsideFile) bool { return gone[f.Path] })
}
