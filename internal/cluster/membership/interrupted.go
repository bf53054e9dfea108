package membership

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"
)

// rejoiningFile preserves the evidence of loss that opening the logs overwrites (invariant 3).
//
// Without evidence the file holds noEvidence, and needs no fsync. With evidence it is durable, and
// has a header and then the partitions that have kept all acknowledged records. Those are intact if
// opening the logs has shown no sign of loss in any. Otherwise an interruption leaves them
// unverified, but invents no loss. The partitions that have kept only their transactions follow
// keptTransactions, which no topic's name begins with. The line keptListings says that the checkpoints
// list each log that has had a record.
//
// The list does not fit on a full disk. If it would have every log, the file is keptAllSparse instead.
const rejoiningFile = ".barnabas_rejoining"

const (
	noEvidence          = "*\n"
	noEvidenceSparse    = "\x00\x00" // the same on a full disk
	keptAllSparse       = "\x00\x00\x00"
	keptEverything      = "*"
	keptListings        = "listings:*"
	keptUnverified      = "unverified:"
	keptIntact          = "intact:"
	keptTransactions    = "transactions:"
	keptAllTransactions = keptTransactions + "*"
	startupInterrupted  = "the previous startup did not complete"
)

// startupMarker is the content of one log directory's rejoiningFile. It judges only that directory's logs.
type startupMarker struct {
	// intact says that the kept logs have shown no sign of loss at all.
	intact bool
	// kept is nil if the file has no evidence.
	kept map[string]bool
}

// vouchesFor reports whether the earlier startups have found no loss of a partition's acknowledged records.
func (s startupMarker) vouchesFor(partition string) bool {
	return s.kept == nil || s.kept[keptEverything] || s.kept[partition]
}

// vouchesForTransactions is vouchesFor for a partition's transactional batches and markers.
func (s startupMarker) vouchesForTransactions(partition string) bool {
	return s.vouchesFor(partition) || s.kept[keptAllTransactions] || s.kept[keptTransactions+partition]
}

// transactionLines returns the lines that keep vouchesForTransactions as it is, and vouch for nothing else.
func (s startupMarker) transactionLines() (lines []string) {
	if s.kept == nil {
		return []string{keptAllTransactions}
	}
	for _, line := range slices.Sorted(maps.Keys(s.kept)) {
		lines = append(lines, keptTransactions+strings.TrimPrefix(line, keptTransactions))
	}
	return lines
}

// parseStartupMarker takes an empty file for one that a power loss has emptied only after a
// reboot. Otherwise it is an earlier release's, or evidence that did not fit, and vouches for nothing.
func parseStartupMarker(text string, rebooted bool) startupMarker {
	emptied := rebooted && strings.HasPrefix(noEvidence, text)
	if text == noEvidence || text == noEvidenceSparse || emptied {
		return startupMarker{}
	}
	if text == keptAllSparse {
		return startupMarker{kept: map[string]bool{keptEverything: true}}
	}
	header, list, _ := strings.Cut(text, "\n")
	s := startupMarker{intact: header == keptIntact, kept: map[string]bool{}}
	for line := range strings.Lines(list) {
		if name, complete := strings.CutSuffix(line, "\n"); complete {
			s.kept[name] = true
		}
	}
	return s
}

// markStartup reads the markers of an interrupted startup, and writes those of this one.
func (m *Member) markStartup(dirs []string) {
	m.interrupted = map[string]startupMarker{}
	var synced []string
	for _, tp := range m.survey.Synced() {
		synced = append(synced, tp.String())
	}

	for _, dir := range dirs {
		path := filepath.Join(dir, rejoiningFile)
		var marker startupMarker
		found, _ := vfs.Exists(m.o.FS, path) // an unreadable directory goes offline
		if found {
			data, err := vfs.ReadFile(m.o.FS, path, 64<<20)
			marker = parseStartupMarker(string(data), err == nil && m.survey.Distrusted())
			absolute, _ := filepath.Abs(dir) // if that fails, so does opening the logs
			m.interrupted[absolute] = marker
		}

		switch {
		case m.survey.Distrusted():
			lost := func(partition string) bool { return !marker.vouchesFor(partition) }
			kept := slices.DeleteFunc(slices.Clone(synced), lost)
			if m.survey.SyncedTransactions(dir) {
				kept = append(kept, marker.transactionLines()...)
			}
			if m.survey.ListsAll() && marker.vouchesFor(keptListings) {
				kept = append(kept, keptListings)
			}
			m.writeEvidence(dir, keptUnverified, kept, m.survey.SyncedAll() && marker.vouchesFor(keptEverything))
		case marker.kept != nil:
			m.writeEvidence(dir, keptUnverified, slices.Collect(maps.Keys(marker.kept)), marker.vouchesFor(keptEverything))
		case !found:
			m.warnOfMarker(writeNoEvidence(m.o.FS, path))
		}
	}
}

// writeNoEvidence never leaves an empty file, which the next startup would take for evidence.
func writeNoEvidence(fsys vfs.FS, path string) error {
	unfinished := path + ".tmp"
	f, err := fsys.OpenFile(unfinished, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte(noEvidence), 0)
	if vfs.NoSpace(err) { // a length needs no block
		err = f.Truncate(int64(len(noEvidenceSparse)))
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return fsys.Rename(unfinished, path)
}

// updateStartupMarkers records what opening the logs has shown, before the waits of Join.
func (m *Member) updateStartupMarkers() {
	logs := m.logs.Logs()
	shrunk := func(l *storage.Log) bool { return m.survey.Shrunk(m.logs, l.Partition()) }
	if !m.evidenceWritten && !slices.ContainsFunc(logs, shrunk) {
		return
	}
	header, all := keptIntact, true
	var kept []string
	if m.trustsListings() {
		kept = append(kept, keptListings)
	}
	for _, l := range logs {
		loss := m.surveyedLoss(l.Partition(), wire.UUID{})
		if loss.MayBeAcknowledged() {
			all = false
			if loss.KeptTransactions {
				kept = append(kept, keptTransactions+l.Partition().String())
			}
			continue
		}
		kept = append(kept, l.Partition().String())
		if loss.Reason != "" {
			header = keptUnverified
		}
	}
	for _, dir := range m.o.Config.LogDirs() {
		m.writeEvidence(dir, header, kept, all)
	}
}

// trustsListings reports whether this startup and the interrupted ones agree with storage.Survey.ListsAll.
func (m *Member) trustsListings() bool {
	for _, marker := range m.interrupted {
		if !marker.vouchesFor(keptListings) {
			return false
		}
	}
	return m.survey.ListsAll()
}

// writeEvidence records that all other logs may have lost acknowledged records. all means that there is no other.
func (m *Member) writeEvidence(dir, header string, kept []string, all bool) {
	text := fmt.Appendln(nil, header)
	for _, partition := range kept {
		text = fmt.Appendln(text, partition)
	}
	m.evidenceWritten = true
	path := filepath.Join(dir, rejoiningFile)
	err := vfs.WriteFileAtomic(m.o.FS, path, text, 0o644, true)
	if vfs.NoSpace(err) && all {
		err = writeKeptAll(m.o.FS, path)
	}
	if err != nil {
		_ = vfs.WriteFile(m.o.FS, path, nil, 0o644) // an empty file may fit on a full disk
	}
	m.warnOfMarker(err)
}

// writeKeptAll durably replaces a file with keptAllSparse, whose length needs no block.
func writeKeptAll(fsys vfs.FS, path string) error {
	unfinished := path + ".tmp"
	f, err := fsys.OpenFile(unfinished, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(int64(len(keptAllSparse))), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := fsys.Rename(unfinished, path); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(path))
}

// removeStartupMarker removes evidence durably. If it came back after a power loss, logs
// that it does not name would seem to have lost records.
func (m *Member) removeStartupMarker(dir string) {
	err := m.o.FS.Remove(filepath.Join(dir, rejoiningFile))
	if err == nil && m.evidenceWritten {
		err = m.o.FS.SyncDir(dir)
	}
	m.warnOfMarker(err)
}

func (m *Member) warnOfMarker(err error) {
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.log.Warn("updating the startup marker failed", "err", err)
	}
}

// surveyedLoss returns what the log directories, and the startups that were interrupted, show of a log's loss.
func (m *Member) surveyedLoss(tp wire.TopicPartition, topicID wire.UUID) storage.Loss {
	loss := m.survey.Loss(m.logs, tp, topicID)
	if log, exists := m.logs.Log(tp); exists {
		marker, found := m.interrupted[log.Dir()]
		transactionsKept := loss.KeptTransactions && marker.vouchesForTransactions(tp.String())
		allKept := marker.vouchesFor(tp.String()) || transactionsKept && tp.Topic == topicname.Transactions
		switch {
		case !allKept:
			loss = storage.Loss{Reason: cmp.Or(loss.Reason, startupInterrupted), Certain: loss.Certain}
		case found && !marker.intact && loss.Reason == "":
			loss = storage.Loss{Reason: startupInterrupted, Reboot: true, Unacknowledged: true}
		}
		loss.KeptTransactions = transactionsKept

		// Listings are trusted only if the last run has fsynced all records. An interrupted startup gives
		// no such proof, since it may have truncated corrupt records before it could update its marker.
		loss.Fsynced = loss.Fsynced || !found && loss.Unacknowledged && m.trustsListings()
	} else if loss.Unacknowledged && !m.trustsListings() {
		loss = storage.MissingLog
	}
	if m.inherited && loss.Reboot && !loss.Certain {
		loss.Unacknowledged = true // as Kafka would assume
	}
	return loss
}
