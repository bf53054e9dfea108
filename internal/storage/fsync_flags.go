package storage

import (
	"path/filepath"
	"regexp"

	"barnabas/internal/storage/checkpoint"
)

// After a power loss, a broker must prove that it has kept what it acknowledged. The proof is a flag in
// the high watermark checkpoint, which is durable before the first append (invariant 32). Where only
// some logs fsync each record, syncedFile lists them instead.

// allTopics is the value of log.flush.visible.topics that also covers every future topic.
const allTopics = ".*"

// SyncsAll reports whether every record is durable before it counts as replicated.
func (m *Manager) SyncsAll() bool { return m.o.Config.String("log.flush.visible.topics") == allTopics }

// wantedFlags returns the flags that the directory's settings make true.
func (d *logDir) wantedFlags() (flags checkpoint.Flags) {
	if d.syncsTransactions {
		flags |= checkpoint.SyncsTransactions
	}
	if d.syncsAll {
		flags |= checkpoint.SyncsAll
	}
	return flags
}

// voidFlags removes the flags of an earlier run whose settings are off now. Open calls it before any
// log is loaded.
func (m *Manager) voidFlags(d *logDir) {
	found := d.highWatermarks.Flags()
	err := d.highWatermarks.SaveFlags(found & d.wantedFlags())
	if err == nil {
		_ = d.forgetReplay() // a failure takes the directory offline
	}
	if err == nil || !d.failUnlessFull(err) {
		return
	}

	// The flags are still on disk, and must stay true.
	d.log.Warn("the disk is full; what was fsynced before the restart is fsynced until the next one", "dir", d.Path())
	d.syncsTransactions = d.syncsTransactions || found&checkpoint.SyncsTransactions != 0
	if found&checkpoint.SyncsAll != 0 {
		m.visible = regexp.MustCompile(allTopics)
	}
}

// saveFlags fsyncs what recovery has found and the settings cover, and then writes their flags. Open calls it.
func (d *logDir) saveFlags() {
	if d.wantedFlags() == 0 || !d.Online() {
		return
	}
	for _, l := range d.logs() {
		// The other logs were fsynced by a clean shutdown, or cannot serve.
		if l.dir() != d || l.state.Load() != loaded {
			continue
		}
		if l.CommitEnd() < l.EndOffset() && l.Flush() != nil {
			return // the directory is offline
		}
	}

	if d.syncsAll { // its flag replaces syncedFile
		d.highWatermarks.SetChecksummed(false)
		d.wasSynced = nil
	}
	err := d.highWatermarks.SaveFlags(d.wantedFlags())
	if err == nil && d.syncsAll && d.hasSynced {
		err = d.FS().Remove(filepath.Join(d.Path(), syncedFile))
	}
	if err != nil {
		d.failUnlessFull(err) // the first checkpoint that finds space has the flags
	}
}
