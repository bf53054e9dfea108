package logfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage"
	"barnabas/internal/storage/layout"
	"barnabas/internal/tool/cli"
)

// CheckLogCommand has no counterpart among Kafka's scripts.
func CheckLogCommand() *cli.Command {
	return &cli.Command{
		Name: "check-log", Short: "Verify the log directories of a stopped broker",
		Actions: []cli.Action{{
			Details: "It verifies every batch, index and producer snapshot, and exits with 1 if it finds a problem. It changes nothing there. " +
				"With --repair-to it writes a copy with every valid batch, on which a broker can start.",
			Options:  []string{"log-dirs", "repair-to", "quiet"},
			Examples: []string{"barnabas check-log --log-dirs barnabas-data/logs", "barnabas check-log --log-dirs barnabas-data/logs --repair-to repaired"},
			Effect:   cli.Adds,
		}},
		Options: []cli.Option{
			{Name: "log-dirs", Arg: "directories", Required: true, Ours: true, Text: "The log directories or partition directories, with commas between them."},
			{Name: "repair-to", Arg: "directory", Ours: true, Text: "A new or empty directory for a repaired copy: all valid batches, with corrupt bytes in separate files. Several log directories are copied to numbered subdirectories."},
			{Name: "quiet", Ours: true, Text: "Print only problems."},
		},
		Run: runCheckLog,
	}
}

// checker is one run of check-log.
type checker struct {
	c        *cli.Call
	problems []problem
	notes    []problem // remarks that are not corruption
	bytes    int64
	batches  int64
	apart    int64 // valid batches that are out of order
	read     int64 // bytes of segments, including invalid ones
	said     int64 // the value of read at the last progress line
	bar      *cli.Progress
	unread   bool              // some file could not be read, or a redo file is lost
	found    map[string]string // the directory of each partition
	// checkpoints are the entries of checkpoint files, by path and partition.
	checkpoints map[string]map[string]int64
	redoFiles   []checkedRedo
	repair      *repairer // nil: nothing is written
}

// problem is something wrong with a file.
type problem struct {
	File    string `json:"file"`
	Problem string `json:"problem"`
}

// runCheckLog checks the partitions in --log-dirs and prints a report. It fails if it found a
// problem, even if --repair-to was given.
func runCheckLog(c *cli.Call) error {
	if err := c.Args.Require("log-dirs"); err != nil {
		return err
	}
	if len(c.Args.Rest) > 0 {
		return cli.Usage("%s: separate log directories with commas, not spaces", c.Args.Rest[0])
	}

	k := &checker{c: c, found: map[string]string{}, checkpoints: map[string]map[string]int64{}}
	dirs, err := c.Args.Files("log-dirs")
	if err != nil {
		return err
	}
	if to := c.Args.Text("repair-to"); to != "" {
		if k.repair, err = newRepair(k, to, dirs); err != nil {
			return err
		}
	}

	k.bar = c.Progress("bytes checked", segmentBytes(dirs))
	defer k.bar.End()
	done := 0
	for i, dir := range dirs {
		n, err := k.logDir(dir, i, len(dirs))
		if err != nil {
			return err
		}
		done += n
	}
	k.bar.End()

	if done == 0 {
		k.note(c.Args.Text("log-dirs"), "no partition was found there")
	}
	if err := k.report(done); err != nil {
		return err
	}
	if len(k.problems) > 0 {
		return cli.ErrReported
	}
	return nil
}

// segmentBytes returns the number of bytes to check. The check itself reports
// unreadable files.
func segmentBytes(dirs []string) (sum int64) {
	for _, dir := range dirs {
		own, partitionDirs, _, _ := listLogs(dir)
		for _, partitionDir := range partitionDirs {
			more, _, _, _ := listLogs(partitionDir)
			own = append(own, more...)
		}
		for _, name := range own {
			if info, err := os.Stat(name); err == nil {
				sum += info.Size()
			}
		}
	}
	return sum
}

// listLogs returns a directory's segments, partition directories and other
// directories. It follows symbolic links, as a broker does.
func listLogs(dir string) (logs, partitionDirs, others []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		name := filepath.Join(dir, e.Name())
		switch info, err := os.Stat(name); {
		case err != nil:
		case info.IsDir() && layout.IsPartitionDir(e.Name()):
			partitionDirs = append(partitionDirs, name)
		case info.IsDir() && !strings.HasSuffix(name, "-delete"):
			others = append(others, name)
		case !info.IsDir() && (strings.HasSuffix(name, ".log") || strings.HasSuffix(name, ".log.swap")):
			logs = append(logs, name)
		}
	}
	return logs, partitionDirs, others, err
}

func (k *checker) report(partitions int) error {
	if k.c.JSON {
		document := map[string]any{"partitions": partitions, "batches": k.batches, "bytes": k.bytes, "problems": append([]problem{}, k.problems...), "notes": append([]problem{}, k.notes...)}
		if k.repair != nil {
			document["copy"], document["bytesInNoBatch"], document["batchesOutOfPlace"] = k.repair.to, k.repair.lost, k.apart
		}
		return k.c.PrintJSON(document)
	}
	if !k.c.Args.Has("quiet") {
		fmt.Fprintf(k.c.Out, "%d partitions, %d batches, %d bytes: %d problems\n", partitions, k.batches, k.bytes, len(k.problems))
	}
	if k.repair != nil && k.unread {
		fmt.Fprintf(k.c.Out, "the copy in %s is not complete: it lacks what could not be read\n", k.repair.to)
	} else if k.repair != nil && k.apart == 0 {
		fmt.Fprintf(k.c.Out, "the copy in %s has every whole batch; %d bytes that are in none lie in its *.cut files\n", k.repair.to, k.repair.lost)
	} else if k.repair != nil {
		fmt.Fprintf(k.c.Out, "the copy in %s has every whole batch but %d whose offsets do not fit between the others; with what is in no batch, %d bytes, they lie in its *.cut files\n", k.repair.to, k.apart, k.repair.lost)
	}
	return nil
}

// logDir checks a log directory, or a single partition's directory.
func (k *checker) logDir(dir string, i, of int) (partitions int, err error) {
	own, partitionDirs, others, err := listLogs(dir)
	if errors.Is(err, syscall.ENOTDIR) {
		return 0, cli.Usage("%s is not a directory; barnabas dump-log shows a single file", dir)
	}
	if err != nil {
		return 0, err
	}
	full, err := filepath.Abs(dir) // so that "." has a name
	if err != nil {
		return 0, err
	}

	target := ""
	if k.repair != nil {
		target = k.repair.dir(dir, i, of)
	}

	if len(own) > 0 {
		partitionDirs = slices.Insert(partitionDirs, 0, dir)
	} else {
		k.ofLogDir(dir)
		k.quarantine(dir)
		for _, other := range others {
			if logs, _, _, _ := listLogs(other); len(logs) > 0 {
				k.bad(other, "ignored by the broker: a partition directory is named TOPIC-PARTITION%s", k.repair.says("; omitted from the copy"))
			}
		}
		if k.repair != nil {
			if err := k.repair.files(dir, target); err != nil {
				return 0, err
			}
			if err := k.dropRedoFlag(dir, target); err != nil {
				return 0, err
			}
		}
	}

	for j, partitionDir := range partitionDirs {
		name := filepath.Base(partitionDir)
		if partitionDir == dir {
			name = filepath.Base(full)
		}
		if other := k.found[name]; other != "" && !isCopy(other) && !isCopy(partitionDir) {
			k.bad(partitionDir, "the partition is in %s too: a broker does not start until one of the directories is moved away", other)
		}
		k.found[name] = partitionDir

		if err := k.partition(partitionDir, filepath.Join(target, name)); err != nil {
			return 0, err
		}
		if (j+1)%100 == 0 {
			k.progress(fmt.Sprintf("%s: %d of %d partitions", dir, j+1, len(partitionDirs)))
		}
	}
	return len(partitionDirs), nil
}

// isCopy reports whether a directory has the marker of an interrupted move between log
// directories, which the next startup resumes.
func isCopy(partitionDir string) bool {
	_, err := os.Stat(filepath.Join(partitionDir, storage.CopyFile))
	return err == nil
}

// progress prints a progress line in place of the bar, if there is no terminal.
func (k *checker) progress(what string) {
	if !k.c.Args.Has("quiet") && !k.c.Screen {
		fmt.Fprintf(k.c.Err, "%s, %d MiB\n", what, k.read>>20)
	}
	k.said = k.read
}

func (k *checker) bad(file, format string, args ...any) {
	p := problem{file, fmt.Sprintf(format, args...)}
	k.problems = append(k.problems, p)
	if !k.c.JSON {
		k.bar.End()
		fmt.Fprintf(k.c.Out, "%s: %s\n", p.File, p.Problem)
	}
}

// unreadable reports a file or directory that cannot be read.
func (k *checker) unreadable(file string, err error) {
	k.unread = true
	k.bad(file, "%s; the rest of it is not checked", unread(err))
}

func unread(err error) string {
	if errors.Is(err, fs.ErrPermission) {
		return err.Error() + ": run this as the user that the broker runs as"
	}
	return err.Error()
}

// note reports something that is not corruption.
func (k *checker) note(file, format string, args ...any) {
	p := problem{file, fmt.Sprintf(format, args...)}
	k.notes = append(k.notes, p)
	if !k.c.JSON && !k.c.Args.Has("quiet") {
		k.bar.End()
		fmt.Fprintf(k.c.Out, "%s: (note) %s\n", p.File, p.Problem)
	}
}

// partition checks a partition; target is the directory of its copy, if any.
func (k *checker) partition(dir, target string) error {
	if k.repair != nil {
		if err := k.repair.files(dir, target); err != nil {
			return err
		}
	}

	segments, err := k.segmentsOf(dir)
	if err != nil {
		k.unreadable(dir, err)
		return nil
	}

	pending := k.pendingIn(dir)
	next, gaps := int64(-1), 0
	named := map[int64]bool{} // in the copy
	for i, s := range segments {
		base, repeats := s.base, false
		switch {
		case s.first >= max(next, 0) && (s.first < base || base < next):
			base = s.first
			k.bad(s.name, "its name has base offset %d, but it begins at %d; a broker would lose records%s", s.base, base, k.repair.says(", the copy has the right name"))
		case base < next:
			k.bad(s.name, "begins at offset %d, the segment before it ends at %d", base, next)
			if s.empty {
				continue
			}
			base, repeats = next, true
		case next >= 0 && base > next:
			if gaps++; gaps == 1 { // a compacted log has many
				k.note(s.name, "there are no records from offset %d up to %d: the log was compacted, or a segment is missing", next, base)
			}
		}

		for named[base] { // another file has this base offset
			base = max(next, base+1)
		}
		named[base] = true

		until := int64(math.MaxInt64)
		for _, later := range segments[i+1:] {
			if later.start() > s.start() && !later.empty && !later.doubt { // else both have the same records, or only the name is known
				until = later.begins()
				break
			}
		}

		out, err := k.repair.open(filepath.Join(target, fmt.Sprintf("%020d.log", base)))
		if err != nil {
			return err
		}
		before := k.batches
		at, err := k.segment(s.name, pending[filepath.Base(s.name)], max(base, next), s.base, until, out)
		if err = errors.Join(err, out.close()); err != nil {
			return err
		}

		if repeats && k.batches == before { // the next one may need the name
			delete(named, base)
			if err := out.remove(); err != nil {
				return err
			}
			continue
		}
		next = max(at, base)
	}

	k.ofPartition(dir)
	k.plan(dir)
	k.quarantine(dir)
	return nil
}

// maxBatchBytes is larger than any batch that a broker accepts.
const maxBatchBytes = 256 << 20

// segment scans the batches from offset next, which must be below until, and returns
// the offset after the last one. After corrupt bytes it continues with the next valid
// batch. It returns an error only if the copy fails or is interrupted.
func (k *checker) segment(name string, pending []pendingWrite, next, base, until int64, out *segmentCopy) (int64, error) {
	file, err := os.Open(name)
	if err != nil {
		k.unreadable(name, err)
		return next, nil
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		k.unreadable(name, err)
		return next, nil
	}
	f := replayedFile{file, pending}
	end := f.size(info.Size())

	index := k.index(strings.TrimSuffix(strings.TrimSuffix(name, ".swap"), ".log")+".index", base)
	if strings.HasSuffix(name, ".swap") {
		index.left = nil // it is of the segment that was replaced, or made again
	}

	var b record.Batch
	head := make([]byte, record.BatchHeaderSize)
	for pos := int64(0); pos < end; {
		if err := k.c.Context.Err(); err != nil {
			return 0, err
		}

		n, err := f.ReadAt(head, pos)
		if err != nil && err != io.EOF {
			k.unreadable(name, err)
			return next, nil
		}
		size, err := record.EntrySize(head[:n])
		good := err == nil && size > 0 && size <= maxBatchBytes && pos+int64(size) <= end
		if good {
			b = slices.Grow(b[:0], size)[:size]
			if _, err := f.ReadAt(b, pos); err != nil {
				k.unreadable(name, err)
				return next, nil
			}
			good = k.batch(name, b, pos, next, until)
		}
		if good && b.Magic() >= 2 && b.BaseOffset() > next {
			if good, err = k.fits(f, name, b, pos, next); err != nil {
				k.unreadable(name, err)
				return next, nil
			}
		}

		if good {
			index.passes(pos, b.LastOffset())
			next = max(next, b.NextOffset())
			k.batches++
			if err := out.batch(b); err != nil {
				return 0, err
			}
			pos += int64(size)
			k.bytes += int64(size)
			k.advance(name, int64(size))
			continue
		}

		to, err := nextBatch(f, pos, end, next, maxBatchBytes)
		if err != nil {
			k.unreadable(name, err)
			return next, nil
		}
		k.bad(name, "%d invalid bytes at position %d, after offset %d", to-pos, pos, next-1)
		apart, err := validWithin(f, pos, to, next)
		if err != nil {
			k.unreadable(name, err)
			return next, nil
		}
		k.apart += apart

		if err := out.setAside(f, pos, to); err != nil {
			return 0, err
		}
		k.advance(name, to-pos)
		pos = to
	}

	index.passes(math.MaxInt64, 0)
	return next, nil
}

// fits checks a batch that follows an offset gap. If the next batch belongs into the
// gap, this one's base offset, which no checksum covers, is corrupt.
func (k *checker) fits(f io.ReaderAt, name string, b record.Batch, pos, next int64) (bool, error) {
	head := make(record.Batch, record.BatchHeaderSize)
	at := pos + int64(len(b))
	if n, err := f.ReadAt(head, at); n < len(head) || head.Magic() < 2 || head.BaseOffset() < next || head.BaseOffset() >= b.NextOffset() {
		if err == io.EOF {
			err = nil
		}
		return true, err
	}
	behind, err := validBatch(f, at)
	if err != nil || behind == nil {
		return true, err
	}
	k.bad(name, "position %d: offset %d is followed by %d", pos, b.BaseOffset(), behind.BaseOffset())
	return false, nil
}

// advance reports progress periodically.
func (k *checker) advance(name string, bytes int64) {
	k.read += bytes
	k.bar.Show(min(k.read, k.bar.Total))
	if k.read-k.said > 1<<30 {
		k.progress(name)
	}
}

// batch reports whether a batch is valid and in order.
func (k *checker) batch(name string, b record.Batch, pos, next, until int64) bool {
	switch err := b.Check(); {
	case err != nil:
		k.bad(name, "position %d, offset %d: %v", pos, b.LastOffset(), err)
	case b.LastOffset() < next || b.Magic() >= 2 && b.BaseOffset() < next:
		k.bad(name, "position %d: offset %d comes after %d", pos, b.BaseOffset(), next-1)
	case b.LastOffset() >= until:
		k.bad(name, "position %d: offset %d is beyond the segment's end at %d", pos, b.LastOffset(), until)
	default:
		if err := b.Each(0, func(*record.Record) error { return nil }); err != nil {
			k.bad(name, "position %d, offset %d: %v", pos, b.LastOffset(), err)
		}
		return true
	}
	return false
}
