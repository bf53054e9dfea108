package server

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/sys/vfs"
)

const (
	spoolBlock = smallFrame
	maxSpool   = 4 << 30
	// spoolCalls bounds the threads that a stalled disk blocks. Other calls fail after spoolTimeout.
	spoolCalls   = 4
	spoolTimeout = 5 * time.Second
)

var (
	errSpoolFull    = errors.New("the spool is full")
	errSpoolStalled = errors.New("the spool's disk is stalled")
)

// spool stores incomplete frames in the blocks of one temporary file, so that any number of
// them take one descriptor. The file exists only while a block is in use, and is never fsynced.
type spool struct {
	open  func() (vfs.File, int64, error)
	meter *admission.Meter
	calls semaphore.Semaphore
	used  atomic.Int64 // bytes; changed under mu

	mu struct {
		sync.Mutex // guards what follows
		file       vfs.File
		end, limit int64
		free       []int64 // offsets of the unused blocks below end
	}
}

func newSpool(o *Options) *spool {
	s := &spool{open: o.OpenSpool, calls: semaphore.New(spoolCalls)}
	s.meter = o.Admission.Meter("request_spool", "", maxSpool, func() (int64, int64) { return s.used.Load(), 0 })
	return s
}

// call runs f, which uses the disk, once fewer than spoolCalls others are running. If that takes longer
// than spoolTimeout, it returns errSpoolStalled without running f.
func (s *spool) call(f func() error) error {
	select {
	case s.calls <- struct{}{}:
		defer s.calls.Release()
		return f()
	case <-time.After(spoolTimeout):
		return errSpoolStalled
	}
}

// allocate returns an unused block. The file stays open until that is freed.
func (s *spool) allocate() (file vfs.File, offset int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.file == nil {
		file, limit, err := s.open()
		if err != nil {
			return nil, 0, err
		}
		s.mu.file, s.mu.limit = file, min(max(limit, spoolBlock), maxSpool)
	}
	switch n := len(s.mu.free); {
	case n > 0:
		offset, s.mu.free = s.mu.free[n-1], s.mu.free[:n-1]
	case s.mu.end+spoolBlock <= s.mu.limit:
		offset, s.mu.end = s.mu.end, s.mu.end+spoolBlock
	default:
		return nil, 0, errSpoolFull
	}
	s.used.Add(spoolBlock)
	return s.mu.file, offset, nil
}

// free returns blocks, and closes the file with the last one.
func (s *spool) free(offsets ...int64) {
	s.mu.Lock()
	file := s.mu.file
	s.mu.free = append(s.mu.free, offsets...)
	empty := s.used.Add(-spoolBlock*int64(len(offsets))) == 0
	if empty {
		s.mu.file, s.mu.end, s.mu.free = nil, 0, nil
	}
	s.mu.Unlock()
	if empty {
		file.Close()
	}
}

// spooled is the blocks of one frame. It is not safe for concurrent use.
type spooled struct {
	spool   *spool
	file    vfs.File
	offsets []int64
}

func (f *spooled) size() int { return len(f.offsets) * spoolBlock }

// append stores whole blocks, and reports whether it could store them all.
func (f *spooled) append(p []byte) bool {
	if len(p) == 0 {
		return true
	}
	err := f.spool.call(func() error {
		for block := range slices.Chunk(p, spoolBlock) {
			file, offset, err := f.spool.allocate()
			if err != nil {
				return err
			}
			if _, err := file.WriteAt(block, offset); err != nil {
				f.spool.free(offset)
				return err
			}
			f.file, f.offsets = file, append(f.offsets, offset)
		}
		return nil
	})
	if err != nil {
		f.spool.meter.Reached("incomplete requests stay in memory: " + err.Error())
	}
	return err == nil
}

// readInto copies the blocks to the beginning of p.
func (f *spooled) readInto(p []byte) error {
	if len(f.offsets) == 0 {
		return nil
	}
	return f.spool.call(func() error {
		for i, offset := range f.offsets {
			if n, err := f.file.ReadAt(p[i*spoolBlock:][:spoolBlock], offset); n < spoolBlock {
				return err
			}
		}
		return nil
	})
}

func (f *spooled) release() {
	if len(f.offsets) > 0 {
		f.spool.free(f.offsets...)
	}
}
