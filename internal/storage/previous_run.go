package storage

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/leaderepoch"
	"barnabas/internal/sys/vfs"
)

// Survey is what the log directories said about the previous run before [Open]
// recovered the logs and rewrote the markers and checkpoints.
type Survey struct {
	crashed    bool                          // a directory was not shut down cleanly
	noMountID  bool                          // see MountUnknown
	distrusted map[string]string             // the reason, by absolute path
	ends       map[wire.TopicPartition]int64 // offsets that the logs had reached
	fsynced    map[wire.TopicPartition]int64 // their recovery points
	// synced has the logs that fsynced each record, for the directories whose only sign of loss is
	// that their page cache is gone.
	synced map[string]map[wire.TopicPartition]int64
	// syncedAll has the directories whose entry in synced rests on checkpoint.SyncsAll.
	syncedAll map[string]bool
	// syncedTransactions has the directories that fsynced their transactions, and show no sign of
	// loss but a lost page cache.
	syncedTransactions map[string]bool
	// hasBootID is false for a directory in synced after an I/O error or an announced restore.
	hasBootID map[string]bool
	// listed has the logs in the checkpoints of high watermarks.
	listed map[wire.TopicPartition]bool
	// listsAll has each directory, and whether those include all of its logs that have had a record.
	listsAll map[string]bool
}

// newMountID is the reason to distrust a directory whose page cache has most likely survived.
const newMountID = "the volume has a new mount id after an unclean shutdown, as in a restarted container"

// Loss describes records that a log held, or may have held, before a restart.
type Loss struct {
	Reason  string // empty if there is no sign of loss
	Certain bool
	// Reboot means that a reboot explains all signs: what was fsynced is intact.
	Reboot bool
	// Unacknowledged means that no acknowledged record can be missing, although there is a sign.
	Unacknowledged bool
	// Fsynced means that the log fsynced each record before it acknowledged it, and that its only sign
	// is a last write that was cut short, or that it was not created yet.
	Fsynced bool
	// KeptTransactions means that no acknowledged transactional batch or marker can be missing: they
	// were fsynced, and a reboot explains all signs.
	KeptTransactions bool
}

// MissingLog is the loss of a log that has no directory.
var MissingLog = Loss{Certain: true, Reason: "the log is missing"}

// OnlyNewMount reports whether the only sign is a new mount id of a file system whose superblock
// cannot be identified, within one boot.
func (l Loss) OnlyNewMount() bool { return l.Reboot && l.Reason == newMountID }

// MayBeAcknowledged reports whether the log may lack a record that was acknowledged.
func (l Loss) MayBeAcknowledged() bool { return l.Reason != "" && !l.Unacknowledged }

// TakeSurvey must be called before [Open]. It fails only if a directory is in
// use; Open reports all other problems.
func TakeSurvey(fsys vfs.FS, dirs []string, bootID string) (Survey, error) {
	s := Survey{
		distrusted: map[string]string{},
		ends:       map[wire.TopicPartition]int64{},
		fsynced:    map[wire.TopicPartition]int64{},
		synced:     map[string]map[wire.TopicPartition]int64{},

		syncedAll:          map[string]bool{},
		syncedTransactions: map[string]bool{},
		hasBootID:          map[string]bool{},
		listed:             map[wire.TopicPartition]bool{},
		listsAll:           map[string]bool{},
	}
	var lostCache []string
	for _, dir := range dirs {
		if err := layout.CheckUnused(fsys, dir); err != nil {
			return s, err
		}
		// An unreadable marker counts as a missing one.
		clean, _ := vfs.Exists(fsys, filepath.Join(dir, layout.CleanFile))
		s.crashed = s.crashed || !clean
		same, _ := samePageCache(fsys, dir, bootID)
		if !same {
			lostCache = append(lostCache, dir)
		}
		if !clean && !same {
			s.noMountID = s.noMountID || hasOnlyBootID(fsys, dir, bootID)
			reason := "the machine restarted without a clean shutdown, or the volume failed or was remounted"
			if onlyMountIDChanged(fsys, dir, bootID) {
				reason = newMountID
			}
			s.Distrust(dir, reason)
			if abs, err := filepath.Abs(dir); err == nil {
				s.synced[abs] = readSynced(fsys, dir)
				s.hasBootID[abs], _ = vfs.Exists(fsys, filepath.Join(dir, layout.BootFile))
			}
		}
		for _, name := range []string{layout.HighWatermarkFile, layout.RecoveryPointFile} {
			file := checkpoint.NewOffsetFile(fsys, filepath.Join(dir, name))
			offsets, err := file.Read()
			s.trustFlags(fsys, dir, file.Flags())
			if abs, _ := filepath.Abs(dir); name == layout.HighWatermarkFile {
				hasBootID, _ := vfs.Exists(fsys, filepath.Join(dir, layout.BootFile))
				s.listsAll[abs] = hasBootID && file.Flags()&checkpoint.SyncsAll != 0 && file.Integrity() != checkpoint.Corrupt
			}
			if err != nil {
				s.Distrust(dir, name+" is unreadable")
			}
			for tp, offset := range offsets {
				s.ends[tp] = max(s.ends[tp], offset)
				if name == layout.RecoveryPointFile {
					s.fsynced[tp] = max(s.fsynced[tp], offset)
				} else {
					s.listed[tp] = true
				}
			}
		}
	}

	for _, dir := range lostCache { // last, since the verdict can concern another directory
		s.judgeRedo(fsys, dir, dirs)
	}
	return s, nil
}

// trustFlags accepts a directory's flags, unless the boot id is missing. Operators remove that file to
// announce a restore, and the broker does after an I/O error.
func (s Survey) trustFlags(fsys vfs.FS, dir string, flags checkpoint.Flags) {
	if flags == 0 {
		return
	}
	hasBootID, _ := vfs.Exists(fsys, filepath.Join(dir, layout.BootFile))
	abs, err := filepath.Abs(dir)
	if err != nil || !hasBootID {
		return
	}

	s.syncedTransactions[abs] = flags&checkpoint.SyncsTransactions != 0
	if _, rebooted := s.synced[abs]; rebooted && flags&checkpoint.SyncsAll != 0 {
		s.synced[abs] = partitionsIn(fsys, dir)
		s.syncedAll[abs] = true
	}
}

// partitionsIn lists a log directory in the form of readSynced. An unreadable one goes offline.
func partitionsIn(fsys vfs.FS, dir string) map[wire.TopicPartition]int64 {
	logs := map[wire.TopicPartition]int64{}
	entries, _ := fsys.ReadDir(dir)
	for _, e := range entries {
		if tp, ok := layout.ParsePartitionDir(e.Name()); ok {
			logs[tp] = 0
		}
	}
	return logs
}

// DistrustSyncsAll voids every directory's record that all of its logs fsynced each batch.
func (s Survey) DistrustSyncsAll() {
	for dir := range s.syncedAll {
		clear(s.synced[dir])
	}
	clear(s.syncedAll)
}

// DistrustListings is called unless the previous run had the same directories, and [Manager.ListLogs] has
// returned true in it. Every missing log then counts as lost.
func (s Survey) DistrustListings() { clear(s.listsAll) }

// ListsAll reports whether a missing log that no checkpoint lists has never had a record (invariant 50).
func (s Survey) ListsAll() bool {
	return len(s.listsAll) > 0 && !slices.Contains(slices.Collect(maps.Values(s.listsAll)), false)
}

// SyncedAll reports whether every log is in Synced, or in a directory that is not distrusted.
func (s Survey) SyncedAll() bool {
	for dir := range s.distrusted {
		if _, rebooted := s.synced[dir]; !rebooted || !s.syncedAll[dir] {
			return false
		}
	}
	return true
}

// DistrustTransactions voids every directory's record of log.flush.transactions.
func (s Survey) DistrustTransactions() { clear(s.syncedTransactions) }

// SyncedTransactions reports whether a directory has kept its transactions, unless opening a log shows otherwise.
func (s Survey) SyncedTransactions(dir string) bool {
	abs, _ := filepath.Abs(dir) // if that fails, so does Open
	return s.syncedTransactions[abs]
}

func hasOnlyBootID(fsys vfs.FS, dir, bootID string) bool {
	last, err := vfs.ReadFile(fsys, filepath.Join(dir, layout.BootFile), 4096)
	return err == nil && bootID != "" && strings.TrimSpace(string(last)) == bootID
}

// Crashed reports whether a directory was not shut down cleanly.
func (s Survey) Crashed() bool { return s.crashed }

// MountUnknown reports whether a release before 0.3.0 has crashed since the machine's boot. It
// recorded no mount id, so its directories are distrusted although nothing shows a remount.
func (s Survey) MountUnknown() bool { return s.noMountID }

// Distrust records a reason why any log in a directory may have lost records.
func (s Survey) Distrust(dir, reason string) {
	if abs, err := filepath.Abs(dir); err == nil { // otherwise Open fails
		s.distrusted[abs] = reason
		delete(s.synced, abs)
		delete(s.syncedTransactions, abs)
		s.listsAll[abs] = false
	}
}

// Distrusted reports whether any directory is distrusted.
func (s Survey) Distrusted() bool { return len(s.distrusted) > 0 }

// Synced returns the logs that fsynced all that they acknowledged, in the directories that have lost their page cache.
func (s Survey) Synced() (logs []wire.TopicPartition) {
	for _, listed := range s.synced {
		logs = slices.AppendSeq(logs, maps.Keys(listed))
	}
	return logs
}

// Shrunk reports whether a log is missing, was truncated by recovery or ends below its checkpoints.
// Unlike Loss, it reads no file of a log that was shut down cleanly.
func (s Survey) Shrunk(m *Manager, tp wire.TopicPartition) bool {
	l, ok := m.Log(tp)
	return !ok || l.lostTail.atLeast(tailDropped) || s.ends[tp] > 0 && l.EndOffset() < s.ends[tp]
}

// Loss compares a log that this broker should have with the survey. A log that is
// not loaded yet is taken to end where the clean shutdown left it. A log in an
// offline directory cannot lead, and is judged when it is back.
func (s Survey) Loss(m *Manager, tp wire.TopicPartition, topicID wire.UUID) Loss {
	l, ok := m.Log(tp)
	if !ok {
		for _, d := range m.dirs {
			if !d.Online() {
				return Loss{}
			}
		}
		// The replica is still compared with the others, so that no record depends on the checkpoint.
		if !s.listed[tp] && s.ListsAll() {
			return Loss{Reason: "the log was not created yet", Reboot: true, Unacknowledged: true, Fsynced: true, KeptTransactions: true}
		}
		return MissingLog
	}
	if id := l.CorrectedTopicID(topicID); !id.IsZero() && !topicID.IsZero() && id != topicID {
		return Loss{Certain: true, Reason: "the log belongs to an earlier topic of the same name"}
	}
	if l.state.Load() == broken || !l.dir().Online() {
		return Loss{Reason: "the log is unreadable"}
	}
	loss := s.signsIn(l)
	loss.KeptTransactions = s.keptTransactions(l, loss)
	return loss
}

// keptTransactions decides on Loss.KeptTransactions.
func (s Survey) keptTransactions(l *Log, signs Loss) bool {
	if !s.syncedTransactions[l.Dir()] || !l.dir().syncsTransactions {
		return false
	}
	if b := l.unvalidatedBatch(); b != nil && b.implausible {
		return false
	}
	if signs.Reason == "" || signs.Reboot {
		return true
	}
	// What is left is a batch that was torn below the high watermark. If the log acknowledges some
	// batches without an fsync, a power loss does that to them.
	syncedLogs, rebooted := s.synced[l.Dir()]
	_, listed := syncedLogs[l.tp]
	syncedAll := listed || l.tp.Topic == topicname.Transactions
	fsyncedIntact := !l.lostTail.atLeast(tailDamaged) && l.EndOffset() >= s.fsynced[l.tp]
	return rebooted && !syncedAll && fsyncedIntact
}

// signsIn compares a readable log of the right topic with the survey.
func (s Survey) signsIn(l *Log) Loss {
	tp := l.tp
	syncedLogs, rebooted := s.synced[l.Dir()]
	_, listed := syncedLogs[tp]
	onlyTransactions := tp.Topic == topicname.Transactions && s.syncedTransactions[l.Dir()]
	synced := listed || onlyTransactions

	if end := l.EndOffset(); end < s.ends[tp] {
		// The high watermark's checkpoint usually reaches the disk before the records below it.
		onlyUnsynced := rebooted && !synced && end >= s.fsynced[tp] && !l.lostTail.atLeast(tailCorrupt)
		reason := fmt.Sprintf("the log ends at offset %d but had reached %d", end, s.ends[tp])
		return Loss{Certain: true, Reason: reason, Reboot: onlyUnsynced}
	}

	stillListed := listed && (s.syncedAll[l.Dir()] || l.flushFirst(l.config.Load()))
	keptAcknowledged := s.distrusted[l.Dir()] == "" || stillListed || onlyTransactions
	if l.lostTail.atLeast(tailDropped) { // the checkpoints lag
		torn := !l.lostTail.atLeast(tailCorrupt)
		return Loss{
			Reason:         "loading found the end of the log corrupt or missing",
			Reboot:         torn && (rebooted || keptAcknowledged),
			Unacknowledged: torn && keptAcknowledged,
			Fsynced:        torn && rebooted && s.hasBootID[l.Dir()] && (stillListed || onlyTransactions),
		}
	}

	if b := l.unvalidatedBatch(); b != nil && b.implausible {
		return Loss{Reason: "the last batch has an implausible offset or leader epoch"}
	}
	if keptAcknowledged {
		return Loss{}
	}
	return Loss{Reason: s.distrusted[l.Dir()], Reboot: rebooted}
}

// LogEnd loads the log and returns its end offset with the epoch of its last
// record, even if that is deleted. An epoch without records says nothing about completeness.
func (l *Log) LogEnd() (wire.LogEnd, error) {
	if err := l.ready(); err != nil {
		return wire.LogEnd{}, err
	}
	end := wire.LogEnd{Epoch: -1, Offset: l.EndOffset()}
	if end.Offset > l.StartOffset() {
		end.Epoch = l.EpochForOffset(end.Offset - 1)
	} else if last, ok := l.epochs.LastDeleted(); ok && last.Start == end.Offset-1 {
		end.Epoch = last.Epoch
	}
	if b := l.unvalidatedBatch(); b != nil {
		end.Offset -= b.Base - b.before
	}
	return end, nil
}

// StoredEpoch is [Log.LatestEpoch], but avoids loading the log.
func (l *Log) StoredEpoch() int32 {
	if l.EndOffset() == 0 {
		return -1
	}
	if l.state.Load() == unloaded {
		var stored leaderepoch.Cache
		if data, err := l.files().ReadFile(layout.EpochFile, layout.MaxSmallFile); err == nil && stored.Parse(data) == nil {
			return stored.Latest()
		}
	}
	return l.LatestEpoch()
}

// Shortened loads the log, and reports whether it has ended below the offset of the last
// clean shutdown ever since. [Survey] cannot see that in a log that is not loaded.
func (l *Log) Shortened() bool {
	if l.ready() != nil {
		return false
	}
	if l.EndOffset() >= l.endAtShutdown.Load() {
		l.ForgetShortened()
	}
	return l.endAtShutdown.Load() > 0
}

// ForgetShortened makes Shortened report false from now on.
func (l *Log) ForgetShortened() { l.endAtShutdown.Store(-1) }

// tailLoss is how much loading has found wrong with the end of a log. Each degree includes those before it.
type tailLoss int32

const (
	tailDropped tailLoss = iota + 1 // recovery has removed batches, which may have been acknowledged
	tailCorrupt                     // and they were more than a write that a crash cut short
	tailDamaged                     // and a power loss does not explain them either
)

// lostTail is the worst tailLoss of a log. Only its loader raises it.
type lostTail struct{ worst atomic.Int32 }

func (t *lostTail) raise(to tailLoss) { t.worst.Store(max(t.worst.Load(), int32(to))) }

func (t *lostTail) atLeast(loss tailLoss) bool { return t.worst.Load() >= int32(loss) }
