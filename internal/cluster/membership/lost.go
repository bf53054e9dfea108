package membership

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// lostLogsFile has one line, "TOPIC PARTITION crc32:CHECKSUM", for each entry of LostLogs.
// Operators may remove lines. Either the name or its checksum, which older releases omit,
// identifies the partition, so no single corruption drops an entry.
const lostLogsFile = ".barnabas_lost_logs"

var lostChecksums = regexp.MustCompile(`crc32:[0-9a-f]{8}`)

func lostChecksum(tp wire.TopicPartition) string {
	return fmt.Sprintf("crc32:%08x", crc32.ChecksumIEEE([]byte(tp.String())))
}

// savedLostLogs holds the names and checksums in the previous run's files.
type savedLostLogs map[string]bool

func (s savedLostLogs) has(tp wire.TopicPartition) bool {
	return len(s) > 0 && (s[tp.String()] || s[lostChecksum(tp)])
}

// LostLogs is the set of partitions whose log is missing or shorter than it was,
// although this broker is the last member of the ISR. A Kafka controller ignores
// and erases the mark in the state znode, so the broker has to remember by
// itself not to lead them. The set only shrinks after startup.
type LostLogs struct {
	// Join owns these, then Run.
	fs       vfs.FS
	dirs     []string                     // each gets a copy of the file
	saved    string                       // the files' content
	notified map[wire.TopicPartition]bool // see checkLostLogs

	mu struct {
		sync.Mutex
		set map[wire.TopicPartition]bool
	}
}

func newLostLogs() *LostLogs {
	l := &LostLogs{notified: map[wire.TopicPartition]bool{}}
	l.mu.set = map[wire.TopicPartition]bool{}
	return l
}

// Has reports whether the partition is in the set.
func (l *LostLogs) Has(tp wire.TopicPartition) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.set[tp]
}

// Remove removes the partition from the set. The file is updated within a second.
func (l *LostLogs) Remove(tp wire.TopicPartition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.mu.set, tp)
}

func (l *LostLogs) add(tp wire.TopicPartition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.set[tp] = true
}

func (l *LostLogs) list() (list []wire.TopicPartition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for tp := range l.mu.set {
		list = append(list, tp)
	}
	return list
}

// open returns the set that the previous run saved.
func (l *LostLogs) open(fsys vfs.FS, dirs []string) (savedLostLogs, error) {
	l.fs, l.dirs = fsys, dirs
	previous := savedLostLogs{}
	for _, dir := range dirs {
		path := filepath.Join(dir, lostLogsFile)
		data, err := vfs.ReadFile(fsys, path, 64<<20)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		l.saved += string(data)
		for line := range strings.Lines(string(data)) {
			if strings.TrimSpace(line) == "" {
				continue
			}
			for _, checksum := range lostChecksums.FindAllString(line, -1) {
				previous[checksum] = true
			}
			var tp wire.TopicPartition
			if _, err := fmt.Sscanf(line, "%s %d", &tp.Topic, &tp.Partition); err == nil {
				previous[tp.String()] = true
			} else if !bytes.Contains(data, []byte("crc32:")) {
				return nil, fmt.Errorf("%s: expected a topic and a partition number, found %.80q: correct or remove the line", path, line)
			}
		}
	}
	return previous, nil
}

// save writes the set if it has changed.
func (l *LostLogs) save() error {
	var lines []string
	for _, tp := range l.list() {
		lines = append(lines, fmt.Sprintf("%s %d %s\n", tp.Topic, tp.Partition, lostChecksum(tp)))
	}
	slices.Sort(lines)
	text := strings.Join(lines, "")
	if text == l.saved {
		return nil
	}
	var errs []error
	for _, dir := range l.dirs {
		path := filepath.Join(dir, lostLogsFile)
		if text != "" {
			errs = append(errs, vfs.WriteFileAtomic(l.fs, path, []byte(text), 0o644, true))
		} else if err := l.fs.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err, l.fs.SyncDir(dir))
		}
	}
	l.saved = text // not retried: after startup, a stale file errs on the safe side
	return errors.Join(errs...)
}

// nextCheck returns nil once nothing is left to check.
func (l *LostLogs) nextCheck() <-chan time.Time {
	if l.saved == "" {
		return nil
	}
	return time.After(time.Second)
}

func (m *Member) saveLostLogs() {
	if err := m.lost.save(); err != nil {
		m.log.Warn("updating the list of lost logs failed", "err", err)
	}
}

// checkLostLogs looks for partitions that have another leader by now. A Kafka
// controller regards a replica that declined to lead as offline, and sends it
// nothing until a log directory notification makes it ask again.
func (m *Member) checkLostLogs(ctx context.Context) {
	defer m.saveLostLogs()
	list := m.lost.list()
	if len(list) == 0 || !m.zk.Connected() {
		return
	}
	states, err := m.readStates(ctx, len(list), func(i int) wire.TopicPartition { return list[i] })
	replaced := false
	for i, s := range states {
		if s == nil { // the topic was deleted
			m.lost.Remove(list[i])
		} else if !slices.Contains(s.ISR, m.id) && !m.lost.notified[list[i]] {
			replaced, m.lost.notified[list[i]] = true, true
		}
	}
	if replaced {
		err = m.notifyLogDirEvent(ctx)
	}
	if err != nil && ctx.Err() == nil {
		clear(m.lost.notified)
		m.log.Warn("checking partitions with lost logs failed; retrying", "err", err)
	}
}
