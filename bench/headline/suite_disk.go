//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

const (
	batchBytes      = 16 << 10
	recordsPerBatch = batchBytes/recordSize - 1 // headers take the place of one record
	// inFlight is the limit of an idempotent producer, and so the most batches of a partition that one fsync can cover.
	inFlight = 5
)

// diskSuite measures what the disk allows a program that does nothing else.
var diskSuite = suite{
	systems: func(r *runner) []*system {
		return []*system{{name: floor, dir: r.dir}, {name: slowFloor, dir: r.dir, fsyncDelay: slowFsync}}
	},
	workloads: []workload{
		{name: "disk-append-10", length: 2, rounds: 1, round: oneAppend{files: 10, size: recordSize}.round},
		{name: "disk-append-48", length: 2, rounds: 1, round: oneAppend{files: securePartitions, size: batchBytes}.round},
		{name: "disk-files", rounds: 3, round: appendStream{files: securePartitions, batches: 1}.round},
		{name: "disk-files-pipelined", rounds: 3, round: appendStream{files: securePartitions, batches: inFlight}.round},
		{name: "disk-journal", rounds: 3, round: appendStream{files: 1, batches: securePartitions}.round},
		{name: "disk-journal-pipelined", rounds: 3, round: appendStream{files: 1, batches: securePartitions * inFlight}.round},
		{name: "injector", rounds: 3, round: injectedDelay},
	},
}

// bareLogs are files without a broker. Each has a directory, as a partition does.
type bareLogs struct {
	dir   string
	files []*os.File
	delay time.Duration // of each fsync
}

func createBareLogs(ctx context.Context, s *system, n int) (*bareLogs, error) {
	l := &bareLogs{dir: filepath.Join(s.dir, newName()), delay: s.fsyncDelay}
	for range n {
		if err := l.add(); err != nil {
			return nil, errors.Join(err, l.close(ctx))
		}
	}
	// The measured calls must not pay for the new files, nor for an earlier round.
	if err := l.syncfs(); err != nil {
		return nil, errors.Join(err, l.close(ctx))
	}
	return l, nil
}

func (l *bareLogs) add() error {
	dir := filepath.Join(l.dir, fmt.Sprint(len(l.files)))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	f, err := os.Create(filepath.Join(dir, "log"))
	if err == nil {
		l.files = append(l.files, f)
	}
	return err
}

func (l *bareLogs) close(context.Context) (err error) {
	for _, f := range l.files {
		err = errors.Join(err, f.Close())
	}
	return errors.Join(err, os.RemoveAll(l.dir))
}

// wait blocks the thread, as a slow disk would.
func (l *bareLogs) wait() {
	for due := time.Now().Add(l.delay); time.Until(due) > 0; {
		_ = unix.Nanosleep(new(unix.NsecToTimespec(time.Until(due).Nanoseconds())), nil) // repeated if interrupted
	}
}

func (l *bareLogs) fdatasync(file int) error {
	l.wait()
	return unix.Fdatasync(int(l.files[file].Fd()))
}

func (l *bareLogs) syncfs() error {
	l.wait()
	return unix.Syncfs(int(l.files[0].Fd()))
}

func (l *bareLogs) fdatasyncAll(atOnce int) error {
	return together(atOnce, func(first int) error {
		for file := first; file < len(l.files); file += atOnce {
			if err := l.fdatasync(file); err != nil {
				return err
			}
		}
		return nil
	})
}

// oneAppend times the ways of making one append to each file durable.
type oneAppend struct{ files, size int }

func (o oneAppend) round(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	l, err := createBareLogs(ctx, s, o.files)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, l)
	ways := []struct {
		metric metric
		files  []*os.File
		sync   func() error
	}{
		{syncInTurn, l.files, func() error { return l.fdatasyncAll(1) }},
		{syncAtOnce, l.files, func() error { return l.fdatasyncAll(16) }},
		{syncFileSystem, l.files, l.syncfs},
		{syncOneFile, l.files[:1], func() error { return l.fdatasync(0) }},
	}
	got := sample{}
	for _, way := range ways {
		data := eventBytes(o.size * o.files / len(way.files))
		began := time.Now()
		n, err := repeat(d/time.Duration(len(ways)), func() (int, error) {
			for _, f := range way.files {
				if _, err := f.Write(data); err != nil {
					return 0, err
				}
			}
			return 1, way.sync()
		})
		if err != nil {
			return nil, err
		}
		got[way.metric] = milliseconds(time.Since(began)) / float64(n)
	}
	return got, nil
}

// appendStream appends to all files of three nodes at once, and fsyncs each after so many batches.
type appendStream struct {
	files   int // of one node
	batches int
}

func (a appendStream) round(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	l, err := createBareLogs(ctx, s, clusterSize*a.files)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, l)
	// Like a real batch, this ends within a page, which the next fsync writes again.
	const recordHeader = 9
	data := eventBytes(a.batches * (batchHeader + recordsPerBatch*(recordHeader+recordSize)))
	began := time.Now()
	copies, err := repeatTogether(len(l.files), d, func(file int) (int, error) {
		if _, err := l.files[file].Write(data); err != nil {
			return 0, err
		}
		return a.batches * recordsPerBatch, l.fdatasync(file)
	})
	return sample{rate: float64(copies) / clusterSize / time.Since(began).Seconds()}, err
}

// injectedDelay times a call that the injector holds, and that then does nothing.
func injectedDelay(_ context.Context, s *system, d time.Duration) (sample, error) {
	call := func() (int, error) {
		if err := unix.Fdatasync(-1); !errors.Is(err, unix.EBADF) {
			return 0, fmt.Errorf("the held fdatasync did not continue: %v", err)
		}
		return 1, nil
	}
	got := sample{}
	stop, err := withSlowFsyncs(s.fsyncDelay, func() error {
		if _, err := call(); err != nil { // waits for the injector's startup
			return err
		}
		began := time.Now()
		n, err := repeat(d/5, call)
		got[elapsed] = milliseconds(time.Since(began)) / float64(n)
		return err
	})
	if err != nil {
		return nil, err
	}
	stop()
	return got, nil
}
