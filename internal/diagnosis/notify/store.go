package notify

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math/rand/v2"
	"path/filepath"
	"time"

	"barnabas/internal/sys/vfs"
)

const (
	ledgerFile    = ".barnabas_notified"
	maxLedgerSize = 16 << 20
	// lastSave is how long a shutdown waits for the disk, which may hang.
	lastSave = time.Second
)

// load merges the ledgers of this receiver in all log directories. Without them, a restart of all brokers
// would post every lasting problem again, and never the end of the others.
func (n *Notifier) load() ledger {
	loaded := ledger{Receiver: fingerprint(n.posts.url)}
	for _, dir := range n.o.Dirs() {
		var stored ledger
		data, err := vfs.ReadFile(n.o.FS, filepath.Join(dir, ledgerFile), maxLedgerSize)
		if err == nil && json.Unmarshal(data, &stored) == nil && stored.Receiver == loaded.Receiver { // invariant 5
			loaded = loaded.merge(stored)
			loaded.Author = cmp.Or(loaded.Author, stored.Author)
		}
	}
	loaded.Author = cmp.Or(loaded.Author, rand.Uint32())
	return loaded
}

// startSaving starts the goroutine that writes the published ledger after each wake of n.changed. stop has it
// write once more, and end.
func (n *Notifier) startSaving() (stop func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		var saved []byte
		for range n.changed {
			saved = n.save(saved)
		}
	}()

	return func() {
		close(n.changed)
		select {
		case <-done:
		case <-time.After(lastSave):
		}
	}
}

// save writes the ledger unless it equals saved, and returns what the file then has. After a failure, as on a
// full disk, the next check tries again.
func (n *Notifier) save(saved []byte) []byte {
	n.mu.Lock()
	published := n.mu.published.Ledger
	n.mu.Unlock()

	data, _ := json.Marshal(published.withoutCounts()) // it has only strings and numbers
	dirs := n.o.Dirs()
	if bytes.Equal(data, saved) || len(dirs) == 0 {
		return saved
	}
	if err := vfs.WriteFileAtomic(n.o.FS, filepath.Join(dirs[0], ledgerFile), data, 0o600, true); err != nil {
		return saved
	}
	return data
}

// withoutCounts leaves out what changes at each check, so that the file is written only when there is news.
func (l ledger) withoutCounts() ledger {
	kept := l
	kept.Checks, kept.Entries = 0, map[string]entry{}
	for key, e := range l.Entries {
		if e.Due {
			kept.Entries[key] = entry{Problem: e.Problem, Reporter: e.Reporter, Due: true, Posted: e.Posted, Decision: e.Decision}
		}
	}
	return kept
}
