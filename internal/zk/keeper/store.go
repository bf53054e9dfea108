package keeper

import "errors"

// ErrCorrupt is returned, wrapped with the location, if the store is corrupt.
var ErrCorrupt = errors.New("keeper: the store is corrupt")

// ErrLocked is returned if another process has the store open.
var ErrLocked = errors.New("keeper: the store is locked by another process")

// ErrReplicated is returned for the directory of a quorum member.
var ErrReplicated = errors.New("keeper: the directory belongs to a quorum and cannot be opened by a single server; configure its voters")

// errNotWritten wraps the error of a commit that left the store unchanged, for example
// on a full disk. The commit may be retried.
var errNotWritten = errors.New("keeper: nothing was written")

// image is the whole content of a store.
type image struct {
	zxid     int64  // the last transaction that was committed
	secret   []byte // nil: there is none yet
	tree     *tree  // nil: an empty store
	sessions map[int64]int32
}

// batch is the content of one commit.
type batch struct {
	txns    []*txn
	zxid    int64
	secret  []byte // nil: unchanged
	durable bool   // must be on disk before it becomes visible
}

// store persists a server's state. commit is called by one goroutine at a time. If it
// returns nil, the batch survives a power loss. If it fails with errNotWritten, the
// batch was not stored; after any other error the next load may or may not contain it.
type store interface {
	load() (image, error)
	commit(*batch) error
	// due reports whether enough was committed to warrant a snapshot. The caller then
	// writes one, concurrently with commits, to the writer that snapshot returns.
	due() bool
	snapshot(*snapshot) (snapshotWriter, error)
	// size returns the disk usage of snapshots and logs.
	size() (snapshots, logs int64)
	close() error
}

// snapshotWriter receives the records of a snapshot in order. finish makes it durable
// and purges obsolete files; drop discards it.
type snapshotWriter interface {
	write([]*record) error
	finish() error
	drop()
}

// memoryStore persists nothing.
type memoryStore struct{}

func (memoryStore) load() (image, error) { return image{}, nil }

func (memoryStore) commit(*batch) error { return nil }

func (memoryStore) due() bool { return false }

func (memoryStore) snapshot(*snapshot) (snapshotWriter, error) { return nil, errNotWritten }

func (memoryStore) size() (int64, int64) { return 0, 0 }

func (memoryStore) close() error { return nil }

// cloneBytes copies b; null stays null and empty stays empty.
func cloneBytes(b []byte) []byte {
	if b == nil {
		return nil
	}
	return append([]byte{}, b...)
}
