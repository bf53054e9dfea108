// Package memory is an object store for tests that can fail, delay and repeat
// requests. It waits only on timers, so it works under testing/synctest.
package memory

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/sys/pacing"
)

// Op is a kind of request.
type Op string

// The kinds of requests. Children counts as List.
const (
	Put    Op = "put"
	Get    Op = "get"
	Stat   Op = "stat"
	Delete Op = "delete"
	List   Op = "list"
)

// Fault is what happens to one request. The zero value serves it.
type Fault struct {
	Delay   time.Duration // before the request arrives
	Err     error         // the response
	Applied bool          // the request takes effect in spite of Err
	Repeat  bool          // it arrives twice, and the caller gets the second response
	Late    time.Duration // a copy of a Put or Delete arrives that much later
}

// Store implements [bucket.Store]. As on S3, a version is a hash of the content.
type Store struct {
	mu struct {
		sync.Mutex
		objects map[string]object
		faults  func(Op, string) Fault
	}
}

type object struct {
	data     []byte // never modified
	version  string
	modified time.Time
}

// New returns an empty store.
func New() *Store {
	s := &Store{}
	s.mu.objects = map[string]object{}
	return s
}

// SetFaults has f decide on each later request; nil ends all faults. f is called concurrently, and may block.
func (s *Store) SetFaults(f func(op Op, key string) Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.faults = f
}

// Keys returns all keys in order, whatever the faults.
func (s *Store) Keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.mu.objects))
}

// Corrupt flips a bit in the middle of an object.
func (s *Store) Corrupt(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if o := s.mu.objects[key]; len(o.data) > 0 {
		o.data = bytes.Clone(o.data)
		o.data[len(o.data)/2] ^= 1
		s.mu.objects[key] = o
	}
}

// serve calls applyLocked as often as the request's fault says.
func (s *Store) serve(ctx context.Context, op Op, key string, applyLocked func() error) error {
	s.mu.Lock()
	faults := s.mu.faults
	s.mu.Unlock()
	var fault Fault
	if faults != nil {
		fault = faults(op, key)
	}

	if fault.Delay > 0 {
		pacing.Sleep(ctx, fault.Delay)
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	apply := func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		return applyLocked()
	}
	if fault.Late > 0 && (op == Put || op == Delete) {
		time.AfterFunc(fault.Late, func() { _ = apply() })
	}
	if fault.Repeat || (fault.Err != nil && fault.Applied) {
		_ = apply() // the response is lost
	}

	err := fault.Err
	if err == nil {
		err = apply()
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", op, key, err)
	}
	return nil
}

// Put implements [bucket.Store].
func (s *Store) Put(ctx context.Context, key string, body io.ReaderAt, size int64, c bucket.Condition) (string, error) {
	data := make([]byte, size)
	if _, err := io.ReadFull(io.NewSectionReader(body, 0, size), data); err != nil {
		return "", err
	}
	version := fmt.Sprintf("%x", sha256.Sum256(data))
	err := s.serve(ctx, Put, key, func() error {
		if !c.Holds(s.mu.objects[key].version) {
			return bucket.ErrConflict
		}
		s.mu.objects[key] = object{data, version, time.Now()}
		return nil
	})
	if err != nil {
		return "", err
	}
	return version, nil
}

func (s *Store) find(ctx context.Context, op Op, key string) (o object, err error) {
	err = s.serve(ctx, op, key, func() error {
		if o = s.mu.objects[key]; o.version == "" {
			return bucket.ErrNotFound
		}
		return nil
	})
	return o, err
}

// Get implements [bucket.Store].
func (s *Store) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, string, error) {
	o, err := s.find(ctx, Get, key)
	if err != nil {
		return nil, "", err
	}
	if length == bucket.ToEnd {
		length = int64(len(o.data))
	}
	return io.NopCloser(io.NewSectionReader(bytes.NewReader(o.data), offset, length)), o.version, nil
}

// Stat implements [bucket.Store].
func (s *Store) Stat(ctx context.Context, key string) (bucket.Object, error) {
	o, err := s.find(ctx, Stat, key)
	return o.describe(key), err
}

func (o object) describe(key string) bucket.Object {
	return bucket.Object{Key: key, Size: int64(len(o.data)), Modified: o.modified}
}

// Delete implements [bucket.Store].
func (s *Store) Delete(ctx context.Context, key string) error {
	return s.serve(ctx, Delete, key, func() error {
		delete(s.mu.objects, key)
		return nil
	})
}

// List implements [bucket.Store].
func (s *Store) List(ctx context.Context, prefix string) iter.Seq2[bucket.Object, error] {
	return func(yield func(bucket.Object, error) bool) {
		found := map[string]object{}
		err := s.serve(ctx, List, prefix, func() error {
			for key, o := range s.mu.objects {
				if strings.HasPrefix(key, prefix) {
					found[key] = o
				}
			}
			return nil
		})
		if err != nil {
			yield(bucket.Object{}, err)
			return
		}
		for _, key := range slices.Sorted(maps.Keys(found)) {
			if !yield(found[key].describe(key), nil) {
				return
			}
		}
	}
}

// Children implements [bucket.Store].
func (s *Store) Children(ctx context.Context, prefix string) ([]string, error) {
	names := map[string]bool{}
	for o, err := range s.List(ctx, prefix) {
		if err != nil {
			return nil, err
		}
		if name, _, ok := strings.Cut(o.Key[len(prefix):], "/"); ok {
			names[name] = true
		}
	}
	return slices.Sorted(maps.Keys(names)), nil
}
