package logfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/tool/cli"
)

// repairer writes a copy of log directories with only the valid batches. The bytes
// between them go to separate files. Indexes, producer snapshots, recovery points and
// the clean shutdown marker are omitted, so that Barnabas or Kafka recovers the
// segments at startup and rebuilds them.
type repairer struct {
	k    *checker
	to   string
	lost int64 // bytes outside any batch
}

// newRepair creates the target directory, which must be new or empty and not one of
// those being read.
func newRepair(k *checker, to string, dirs []string) (*repairer, error) {
	absolute, err := filepath.Abs(to)
	if err != nil {
		return nil, err
	}
	for _, dir := range dirs {
		of, err := filepath.Abs(dir)
		if err != nil {
			return nil, err
		}
		if within(absolute, of) || within(of, absolute) {
			return nil, cli.Usage("--repair-to %s: the copy must not be inside %s or contain it", to, dir)
		}
	}
	if err := os.MkdirAll(to, layout.LogDirMode); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(to)
	if err == nil && len(entries) > 0 {
		err = cli.Usage("--repair-to %s: the directory is not empty", to)
	}
	return &repairer{k: k, to: to}, err
}

func within(name, dir string) bool {
	rel, err := filepath.Rel(dir, name)
	return err == nil && rel != ".." && !strings.HasPrefix(rel, ".."+string(filepath.Separator))
}

// dir returns the target of a log directory's copy: the target directory itself for a
// single one, else a numbered subdirectory.
func (r *repairer) dir(dir string, i, of int) string {
	if of == 1 {
		return r.to
	}
	return filepath.Join(r.to, strconv.Itoa(i+1)+"-"+filepath.Base(dir))
}

// kept are the small files of a log directory or partition that are copied.
var kept = []string{"meta.properties", "log-start-offset-checkpoint", "replication-offset-checkpoint", "partition.metadata", "leader-epoch-checkpoint"}

func (r *repairer) files(from, to string) error {
	if err := os.MkdirAll(to, layout.LogDirMode); err != nil {
		return err
	}
	keeper := filepath.Join(from, config.KeeperSubdirectory)
	if _, err := os.Stat(keeper); err == nil {
		r.k.c.Warnf("the copy lacks %s, the embedded ZooKeeper's data. Copy that into %s before a node starts on it.", keeper, to)
	}
	for _, name := range kept {
		b, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			continue // the check reports it
		}
		_, identity := metafile.ReadIdentity(vfs.OS, []string{from})
		switch { // the check reports corrupt files
		case strings.HasSuffix(name, "checkpoint") && !wholeCheckpoint(b), name == "partition.metadata" && metadataFault(b) != "", name == "meta.properties" && identity != nil:
			continue
		}
		if err := vfs.WriteFileAtomic(vfs.OS, filepath.Join(to, name), b, 0o644, true); err != nil {
			return err
		}
	}
	return nil
}

func wholeCheckpoint(b []byte) bool {
	lines := strings.Split(strings.TrimRight(string(b), "\n"), "\n")
	if len(b) == 0 {
		return true
	}
	if len(lines) < 2 || strings.TrimSpace(lines[0]) != "0" {
		return false
	}
	n, err := strconv.Atoi(strings.TrimSpace(lines[1]))
	if err != nil || n != len(lines)-2 {
		return false
	}
	for _, line := range lines[2:] {
		fields := strings.Fields(line)
		for _, f := range fields[max(0, len(fields)-2):] {
			if _, err := strconv.ParseInt(f, 10, 64); err != nil {
				return false
			}
		}
	}
	return true
}

// says returns text to append to a message if a copy is being made.
func (r *repairer) says(text string) string {
	if r == nil {
		return ""
	}
	return text
}

// segmentCopy is the copy of one segment; nil if none is made.
type segmentCopy struct {
	r    *repairer
	out  *os.File
	name string
}

// open begins the copy of a segment.
func (r *repairer) open(name string) (*segmentCopy, error) {
	if r == nil {
		return nil, nil
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	return &segmentCopy{r: r, out: f, name: name}, err
}

func (c *segmentCopy) batch(b record.Batch) error {
	if c == nil {
		return nil
	}
	_, err := c.out.Write(b)
	return err
}

// setAside keeps bytes that are in no batch in a file beside the segment.
func (c *segmentCopy) setAside(from io.ReaderAt, pos, end int64) error {
	if c == nil {
		return nil
	}
	f, err := os.OpenFile(fmt.Sprintf("%s.%d.cut", c.name, pos), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, io.NewSectionReader(from, pos, end-pos))
	c.r.lost += end - pos
	return errors.Join(err, f.Sync(), f.Close())
}

func (c *segmentCopy) close() error {
	if c == nil {
		return nil
	}
	return errors.Join(c.out.Sync(), c.out.Close())
}

// remove deletes a copy that has no batch.
func (c *segmentCopy) remove() error {
	if c == nil {
		return nil
	}
	return os.Remove(c.name)
}

// nextBatch returns the first position after pos with a valid batch at or above offset
// next, or the end if there is none.
func nextBatch(f io.ReaderAt, pos, end, next int64, most int) (int64, error) {
	const window = 1 << 20
	buf := make([]byte, window+record.BatchHeaderSize)
	for pos++; pos < end; pos += window {
		n, err := f.ReadAt(buf[:min(int64(len(buf)), end-pos)], pos)
		if err != nil && err != io.EOF {
			return end, err
		}

		for i := 0; i < min(n, window); i++ {
			head := buf[i:n]
			if len(head) < record.MinEntryPrefix || head[16] > 2 {
				continue
			}
			// Eight bytes that could be the offset are rare: few candidates are read.
			if offset := int64(binary.BigEndian.Uint64(head)); offset < next || offset > next+1<<31 {
				continue
			}

			size, err := record.EntrySize(head[:min(len(head), record.BatchHeaderSize)])
			at := pos + int64(i)
			if err != nil || size == 0 || size > most || at+int64(size) > end {
				continue
			}

			b := record.Batch(make([]byte, size))
			if _, err := f.ReadAt(b, at); err != nil {
				return end, err
			}
			if b.BaseOffset() >= next && b.LastOffset() >= next && b.Check() == nil {
				return at, nil
			}
		}
	}
	return end, nil
}
