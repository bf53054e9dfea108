package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/replica"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// A log directory that was restored from a backup or a snapshot is consistent in itself.
// So while its replicated logs change, a broker counts up a generation, first in each
// directory and then in ZooKeeper (invariant 11). A directory below ZooKeeper's count has
// gone back in time. Kafka changes neither number.
//
// A broker without replicated records counts only for the first record of each log. A directory below that
// count is not distrusted, since operators move such logs by hand. But a log that its checkpoint does not
// list may then have had records (storage.Survey.ListsAll).

// generationFile holds the number and a checksum line.
const generationFile = ".barnabas_generation"

// minGenerationInterval limits the writes to ZooKeeper.
const minGenerationInterval = time.Second

// generationsPerRecovery is more than a directory can be ahead of a backup of ZooKeeper.
const generationsPerRecovery = 1 << 32

// generations is owned by Join, then by TrackGenerations, then by FinishGenerations.
type generations struct {
	latest  int64            // the highest in any file or in ZooKeeper
	dirs    map[string]int64 // what each log directory must have reached
	ends    int64            // sumEnds before the last generation that ZooKeeper confirmed
	behind  bool             // a directory was distrusted for its generation
	created bool             // the znode exists
	failing bool             // the last attempt to write a file failed

	replicated bool // the broker has had replicated records, so ZooKeeper is to have dirs
}

// checkGenerations distrusts the online log directories that are older than ZooKeeper
// remembers. Such a directory is consistent in itself, so its replicas could otherwise lead
// without their newest records. It relies on the barrier of awaitFreeID.
//
// It changes no partition state. Join later treats the replicas of a distrusted directory as ones that
// may have lost records (invariant 2), and does so for all replicas if m.distrust is set.
func (m *Member) checkGenerations(ctx context.Context) error {
	path := znode.GenerationsPath(m.id)
	reads, err := m.zk.GetMany(ctx, []string{path}, false)
	if err == nil && !errors.Is(reads[0].Err, jute.ErrNoNode) {
		err = reads[0].Err
	}
	if err != nil {
		return fmt.Errorf("ZooKeeper: reading %s: %w", path, err)
	}

	g := &m.generations
	g.dirs, g.created = map[string]int64{}, reads[0].Err == nil
	stored, err := znode.DecodeGenerations(reads[0].Data)
	if g.created && err != nil {
		m.log.Warn("replacing a malformed znode", "path", path, "err", err)
	}
	var lowest int64
	if all := slices.Sorted(maps.Values(stored)); len(all) > 0 {
		lowest, g.latest = all[0], all[len(all)-1]
	}
	listed := znode.DecodeListedGeneration(reads[0].Data)
	g.latest, g.replicated = max(g.latest, listed), len(stored) > 0

	// The high bits of a zxid count the quorum's recoveries. After one, the ISRs may be stale, so
	// every directory is made to fall short of its generation. Rewriting the znode ends this condition.
	recovered := reads[0].Stat.Mzxid>>jute.RecoveryShift < m.zk.LastZxid()>>jute.RecoveryShift

	for _, d := range m.logs.Dirs() {
		want, known := stored[d.Path]
		if !known { // it may have been restored to another path
			want = lowest
		}
		if recovered {
			want += generationsPerRecovery
		}
		if g.dirs[d.Path] = want; d.Err != nil {
			continue // judged when it is back
		}

		found, err := m.readGeneration(d.Path)
		if found < listed {
			m.survey.DistrustListings()
		}
		if g.latest = max(g.latest, found); found >= want {
			continue
		}

		reason := "the log directory is older than ZooKeeper remembers, as after a restore from backup"
		if recovered {
			reason = quorumRecovered
		} else if err != nil {
			reason = generationFile + " is missing or unreadable"
		}
		m.restored.Store(!recovered)
		if !errors.Is(err, fs.ErrNotExist) { // which is normal for a new disk
			m.log.Warn("distrusting a log directory", "dir", d.Path, "reason", reason, "generation", found, "expected", want)
		}

		// If only the recovery makes the directory fall short, its logs are current, and just the ISRs
		// are in doubt. Distrusting the directory could report a loss and abort healthy transactions.
		g.behind = true
		if recovered && found >= want-generationsPerRecovery {
			m.distrust = cmp.Or(m.distrust, reason)
		} else {
			m.survey.Distrust(d.Path, reason)
		}

		// The first directory holds absentFile. An old copy may list fetch fences that were withdrawn
		// since, and an election would then not wait for a replica that holds more (invariant 10).
		if first, _ := filepath.Abs(m.sessionDir()); first == d.Path {
			m.saveAbsences("")
			m.absent.Store(&absences{})
		}
	}
	return nil
}

// Restored reports whether a log directory lacked at startup the generation that ZooKeeper remembered.
func (m *Member) Restored() bool { return m.restored.Load() }

func (m *Member) readGeneration(dir string) (int64, error) {
	data, err := vfs.ReadFile(m.o.FS, filepath.Join(dir, generationFile), 64)
	if err == nil {
		data, err = vfs.VerifyChecksum(data)
	}
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(strings.TrimSpace(string(data)), 10, 64)
}

// catchUpGenerations keeps the next startup from distrusting the same directories. Invariant 2
// must hold.
func (m *Member) catchUpGenerations() {
	if m.generations.behind {
		m.nextGeneration()
	}
}

// TrackGenerations begins a generation as often as high watermarks are checkpointed, if a
// replicated log has changed, until ctx ends.
func (m *Member) TrackGenerations(ctx context.Context, replicas *replica.Manager) {
	g := &m.generations
	interval := max(minGenerationInterval, m.o.Config.Duration("replica.high.watermark.checkpoint.interval.ms"))
	var changes uint64
	ends := g.ends
	for failing := false; ; {
		if !pacing.Sleep(ctx, interval) {
			return
		}
		if now := replicas.Changes(); now != changes {
			changes, ends = now, m.sumEnds(replicas)
		}
		if ends == g.ends || !m.zk.Connected() {
			continue
		}
		m.outdateOfflineDirs(replicas)
		_, err := m.nextGeneration().Wait(ctx)
		if g.created = err == nil; g.created {
			g.ends = ends
		} else if !failing && ctx.Err() == nil && !errors.Is(err, jute.ErrConnectionLoss) && !errors.Is(err, jute.ErrSessionExpired) {
			m.log.Warn("znode write failed", "path", znode.GenerationsPath(m.id), "err", err)
		}
		failing = err != nil
	}
}

// FinishGenerations begins a last generation at shutdown. It does not wait for ZooKeeper:
// Close completes the write, if that is possible.
func (m *Member) FinishGenerations(replicas *replica.Manager) {
	if m.sumEnds(replicas) != m.generations.ends && m.zk.Connected() {
		m.outdateOfflineDirs(replicas)
		m.nextGeneration()
	}
}

// outdateOfflineDirs expects the next generation of offline directories too, once their logs
// may have been replaced. One that returns without the newer logs is then distrusted.
func (m *Member) outdateOfflineDirs(replicas *replica.Manager) {
	if !replicas.MayHaveReplacedOfflineLogs() {
		return
	}
	g, online := &m.generations, m.logs.OnlineDirs()
	for dir, reached := range g.dirs {
		if !slices.Contains(online, dir) {
			g.dirs[dir] = max(reached, g.latest+1)
		}
	}
}

// sumEnds returns a number that changes when a replicated log grows, and notes whether there is one. The first record
// of a sole replica counts too: a copy from before it would pass for a disk on which the log was not created yet.
func (m *Member) sumEnds(replicas *replica.Manager) int64 {
	var replicated, sole int64
	for _, p := range replicas.Partitions() {
		switch v := p.View(); {
		case v.Role != replica.Leader && v.Role != replica.Follower:
		case len(v.Replicas) > 1:
			replicated += p.Log().EndOffset()
		case m.listsLogs && p.Log().EndOffset() > 0:
			sole++
		}
	}
	m.generations.replicated = m.generations.replicated || replicated > 0
	return replicated + sole
}

// nextGeneration writes the files and returns the pending write to ZooKeeper.
func (m *Member) nextGeneration() *zookeeper.Call {
	g := &m.generations
	g.latest++
	var failed error
	for _, dir := range m.logs.OnlineDirs() {
		if err := vfs.WriteFileAtomic(m.o.FS, filepath.Join(dir, generationFile), vfs.AppendChecksum(fmt.Appendln(nil, g.latest)), 0o644, true); err != nil {
			failed = err
		} else {
			g.dirs[dir] = g.latest
		}
	}
	if failed != nil && !g.failing {
		m.log.Warn("saving the generation of a log directory failed; a restore from a recent backup may go unnoticed", "err", failed)
	}
	g.failing = failed != nil

	path, data := znode.GenerationsPath(m.id), znode.EncodeListedGeneration(g.latest)
	if g.replicated || g.behind {
		data = znode.EncodeGenerations(g.dirs)
	}
	var ops []zookeeper.Op
	if !g.created {
		ops = append(ops, zookeeper.CreateOp(znode.Generations, nil, zookeeper.Persistent), zookeeper.CreateOp(path, data, zookeeper.Persistent))
	}
	ops = append(ops, zookeeper.SetOp(path, data, zookeeper.AnyVersion))
	return m.zk.GoAll(ops)[len(ops)-1]
}
