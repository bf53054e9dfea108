package vfs

import (
	"io"
	"io/fs"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// recordLocks are the POSIX record locks of this process. The table is process-wide
// because the locks are: the kernel grants one to the same process twice, and
// releases it when any descriptor of the file is closed.
var recordLocks struct {
	sync.Mutex // held over opening and closing the files
	held       map[*recordLock]fs.FileInfo
}

type recordLock struct{ file *os.File }

// lockRecord takes the lock that Java's FileLock takes, for systems without open
// file description locks. It does not add a flock, which conflicts with the record
// lock on macOS and the BSDs.
func lockRecord(name string) (io.Closer, error) {
	recordLocks.Lock()
	defer recordLocks.Unlock()

	// Closing any descriptor of a file releases the process's record lock on it, so a lock that this process holds
	// must be found without opening the file.
	if info, err := os.Stat(name); err == nil {
		for _, held := range recordLocks.held {
			if os.SameFile(info, held) {
				return nil, &fs.PathError{Op: "lock", Path: name, Err: ErrLocked}
			}
		}
	}

	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil {
		err = unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart})
	}
	if err != nil {
		_ = f.Close()
		if err == unix.EAGAIN || err == unix.EACCES {
			err = ErrLocked
		}
		return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
	}

	if recordLocks.held == nil {
		recordLocks.held = map[*recordLock]fs.FileInfo{}
	}
	l := &recordLock{f}
	recordLocks.held[l] = info
	return l, nil
}

func (l *recordLock) Close() error {
	recordLocks.Lock()
	defer recordLocks.Unlock()
	delete(recordLocks.held, l)
	return l.file.Close()
}
