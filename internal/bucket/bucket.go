// Package bucket is an object store with conditional writes, ranged reads and
// listing: a bucket of an S3 server, a container of Azure Blob Storage, or a directory.
// Tiered storage and backups each use a prefix of their own, which [Claim] or [Mark]
// marks with the cluster id.
//
// The package starts no goroutines and caches nothing.
//
// # Invariants
//
//  1. A reader sees all of an object or none of it, and an object is durable once Put has returned.
//  2. Of concurrent writes with the same condition, at most one succeeds. Some S3 servers
//     ignore or reject conditions: [Claim] finds out, and [OptionalConditions] does without them.
//  3. No key leads outside the prefix that the store was opened with.
//  4. [ErrNotFound] comes from a store that works. A missing bucket or root directory is another error.
//  5. Credentials come from the environment or an instance role only if the settings ask for that.
//  6. The page of a proxy or web server is an error, never an object, a listing, a denial or an acknowledgement.
//  7. A server has verified each upload that succeeds, by its MD5 or by a CRC-32C that the response returns,
//     unless the writer has promised to read it back ([WithCheck]).
package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"strings"
	"time"
)

var (
	// ErrNotFound means that no object has the key.
	ErrNotFound = errors.New("no such object")
	// ErrConflict means that the condition of a write did not hold.
	ErrConflict = errors.New("another writer changed the object")
	// ErrDenied means that the store will not read or delete an object until an operator acts, as when a
	// lifecycle rule has archived it. The object may be intact.
	ErrDenied = errors.New("the store denies access")
	// ErrNoConditions means that a server ignores or rejects the conditions of writes.
	ErrNoConditions = errors.New("the store lacks conditional writes (If-Match, If-None-Match)")
)

// ToEnd, as a length, reads to the end of an object.
const ToEnd = -1

// Store holds objects under slash-separated keys. It is safe for concurrent use.
// A prefix is empty or ends in a slash.
type Store interface {
	// Put stores an object and returns its version. Equal contents may have equal
	// versions. After an error the write may have been applied, or be applied later.
	Put(ctx context.Context, key string, body io.ReaderAt, size int64, c Condition) (version string, err error)
	// Get reads a range, which is cut at the end of the object. The version is
	// valid only for a read from 0 to [ToEnd].
	Get(ctx context.Context, key string, offset, length int64) (body io.ReadCloser, version string, err error)
	// Stat describes an object.
	Stat(ctx context.Context, key string) (Object, error)
	// Delete removes an object, if it exists.
	Delete(ctx context.Context, key string) error
	// List yields all objects below a prefix, in no particular order. An error ends it.
	List(ctx context.Context, prefix string) iter.Seq2[Object, error]
	// Children returns the sorted names of the directories directly below a
	// prefix. Some servers include directories whose objects were all deleted.
	Children(ctx context.Context, prefix string) ([]string, error)
}

// Object describes a stored object.
type Object struct {
	Key      string
	Size     int64
	Modified time.Time // by the store's clock
}

// Condition restricts a write. The zero value always holds.
type Condition struct {
	Absent  bool   // no object has the key
	Version string // if not empty, the object has this version
}

// IfVersion returns the condition that an object has a version, or is absent if that is empty.
func IfVersion(version string) Condition { return Condition{Absent: version == "", Version: version} }

// Holds reports whether the condition holds for the current version, which is empty for an absent object.
func (c Condition) Holds(current string) bool { return c == Condition{} || c.Version == current }

// Read returns a whole object and its version.
func Read(ctx context.Context, s Store, key string) (data []byte, version string, err error) {
	body, version, err := s.Get(ctx, key, 0, ToEnd)
	if err != nil {
		return nil, "", err
	}
	defer body.Close()
	if data, err = io.ReadAll(body); err != nil {
		return nil, "", fmt.Errorf("read %s: %w", key, err)
	}
	return data, version, nil
}

// Write stores data. A conditional request that is repeated conflicts with
// itself, so a conflict counts as success if the object has these very bytes.
func Write(ctx context.Context, s Store, key string, data []byte, c Condition) (version string, err error) {
	version, err = s.Put(ctx, key, bytes.NewReader(data), int64(len(data)), c)
	if !errors.Is(err, ErrConflict) {
		return version, err
	}
	stored, version, readErr := Read(ctx, s, key)
	if readErr == nil && bytes.Equal(stored, data) {
		return version, nil
	}
	if readErr != nil && !errors.Is(readErr, ErrNotFound) {
		return "", readErr
	}
	return "", err
}

// DeleteAll removes the objects below a prefix.
func DeleteAll(ctx context.Context, s Store, prefix string) error {
	for object, err := range s.List(ctx, prefix) {
		if err != nil {
			return err
		}
		if err := s.Delete(ctx, object.Key); err != nil {
			return err
		}
	}
	return nil
}

// checkKey enforces invariant 3.
func checkKey(key string) error {
	if key == "." || !fs.ValidPath(key) {
		return fmt.Errorf("invalid object key %q", key)
	}
	return nil
}

func checkPrefix(prefix string) error {
	if prefix == "" {
		return nil
	}
	if key, ok := strings.CutSuffix(prefix, "/"); ok {
		return checkKey(key)
	}
	return fmt.Errorf("the prefix %q does not end in a slash", prefix)
}
