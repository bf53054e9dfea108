package notify

import (
	"bytes"
	"encoding/json"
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

// load returns the furthest ledger of this receiver in any log directory. Without it, a restart of all brokers
// would post every lasting problem again, and never the end of the others.
func (n *Notifier) load() ledger {
	furthest := ledger{Receiver: fingerprint(n.posts.url)}
	for _, dir := range n.o.Dirs() {
		var stored ledger
		data, err := vfs.ReadFile(n.o.FS, filepath.Join(dir, ledgerFile), maxLedgerSize)
		if err == nil && json.Unmarshal(data, &stored) == nil && stored.supersedes(furthest) { // invariant 5
			furthest = stored
		}
	}
	return furthest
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
	// One check makes it supersede an empty ledger, even if its first message is still to be posted.
	kept := ledger{Receiver: l.Receiver, Messages: l.Messages, Checks: 1, Entries: map[string]entry{}}
	for key, e := range l.Entries {
		if e.Due {
			kept.Entries[key] = entry{Problem: e.Problem, Reporter: e.Reporter, Due: true, Posted: e.Posted}
		}
	}
	return kept
}
