package simulation

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/znode"
)

// A fault strikes a machine, or the cluster around it, for about d.
type fault struct {
	name   string
	inject func(m *machine, rng *random, d time.Duration)
}

var faults = []fault{
	{"kill", kill},
	{"restart", restart},
	{"power-loss", powerLoss},
	{"cluster-power-loss", clusterPowerLoss},
	{"empty-disk", emptyDisk},
	{"stale-disk", staleDisk},
	{"full-disk", fillDisk},
	{"io-error", ioError},
	{"partition", partitionNetwork},
	{"connection-reset", resetConnections},
	{"pause", pause},
	{"session-expiry", expireSession},
	{"lost-response", loseResponse},
	{"stale-reads", staleReads},
}

// extraFaults run only if BARNABAS_SIMULATION_FAULTS names them.
var extraFaults = []fault{
	{"flip-record", flipRecord},
	{"remove-segment", removeSegments},
	{"flip-index", flipIn("*.index", "*.timeindex", "*.snapshot")},
	{"flip-txnindex", flipIn("*.txnindex")},
	{"flip-epochs", flipIn("leader-epoch-checkpoint")},
	{"flip-checkpoint", flipIn("*-offset-checkpoint")},
	{"flip-metadata", flipIn(".*", "partition.metadata", "meta.properties")},
	{"remount", remount},
	{"near-thresholds", nearThresholds},
	{"broker-loss", loseBroker},
	{"throttle", leaveThrottle},
	{"clock-jump", jumpClock},
	{"flip-topic-id", corruptTopicID},
	{"flip-header", flipHeader},
	{"lose-epochs", loseEpochs},
	{"manifest-loss", loseManifest},
	{"swap-segment", swapSegments},
	{"files-copy", copyFiles},
	{"files-restore", restoreByGlob},
	{"files-return", returnPrefix},
	{"rollback", rollBack},
	{"swap-addresses", swapAddresses},
	{"cut-link", cutLink},
	{"clean-stops", stopInTurn},
}

const (
	longestFault = 25 * time.Second
	longestPause = 10 * time.Second
)

// injectFaults injects the seed's kinds of faults until ctx ends. They overlap.
func (w *world) injectFaults(ctx context.Context, rng *random) {
	gap := pick(rng, 3*time.Second, 8*time.Second, 15*time.Second)
	for wait(ctx, rng.between(0, gap)) {
		for more := true; more && ctx.Err() == nil; more = rng.chance(0.35) {
			if rng.chance(0.3) {
				w.awaitChanges(ctx, 1+rng.IntN(6))
			}
			// The clients are mostly idle, which keeps a seed cheap. Waking them
			// makes the fault meet requests in flight.
			w.wakeClients()
			wait(ctx, rng.spread(w.net.latency/4, 30*w.net.latency))
			d := pick(rng, rng.spread(time.Millisecond, time.Second), rng.between(0, time.Second),
				rng.between(time.Second, 2*sessionTimeout), rng.between(sessionTimeout, longestFault))
			f := pick(rng, w.faults...)
			w.inject(f, w.victim(rng.fork()), rng.fork(), d)
		}
	}
}

func (w *world) inject(f fault, victim *machine, rng *random, d time.Duration) {
	declared := w.impairments.declared.Load()
	f.inject(victim, rng, d)
	if w.impairments.declared.Load() == declared {
		for _, m := range w.machines {
			m.impair(unbounded, d+timeoutBound)
		}
		w.history.noteFault()
	}
	w.totals.faults.Add(1)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.healed = later(w.healed, time.Now().Add(d))
}

// awaitChanges waits a few seconds for n changes in ZooKeeper, so that the next
// fault strikes in the middle of an election, a rejoin or a reassignment.
func (w *world) awaitChanges(ctx context.Context, n int) {
	ctx, cancel := context.WithTimeout(ctx, sessionTimeout)
	defer cancel()
	for range n {
		select {
		case <-w.changes:
		case <-ctx.Done():
		}
	}
}

// victim picks any machine, the controller, or the leader of some partition.
func (w *world) victim(rng *random) *machine {
	if id := pick(rng, -1, w.tree.controller(), pick(rng, w.tree.partitions()...).Leader); id > 0 {
		return w.machines[id-1]
	}
	return pick(rng, w.machines...)
}

// crash runs f under world.mu, now or in the middle of the broker's next writes.
func (m *machine) crash(rng *random, f func(when string)) {
	run := func(when string) {
		m.w.mu.Lock()
		defer m.w.mu.Unlock()
		f(when)
	}
	if rng.chance(0.7) {
		run("")
		return
	}
	m.setTrap(rng, &trap{spring: func(op vfs.Op, name string) { run(fmt.Sprintf(" before %s %s", op, name)) }})
}

func (m *machine) setTrap(rng *random, t *trap) {
	m.impair(0, 0) // until it springs
	t.countdown.Store(1 + rng.Int32N(60))
	m.current().trap.Store(t)
}

func kill(m *machine, rng *random, d time.Duration) {
	m.crash(rng, func(when string) {
		m.w.history.add("fault", "kill -9 %s%s, down for %v", m.name, when, brief(d))
		m.process.exitLocked(d)
		if d > crashBound {
			m.impair(crashBound, d)
		} else { // its port is open again before it serves
			m.impair(silenceBound, d)
		}
	})
}

func restart(m *machine, _ *random, d time.Duration) {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	m.w.history.add("fault", "shut down %s, down for %v", m.name, brief(d))
	m.impair(silenceBound, d)
	m.downUntil = later(m.downUntil, time.Now().Add(d))
	m.process.terminate()
}

// powerOffLocked ends the process without a word to its peers: they learn that
// its connections are gone only when the machine is back.
func (m *machine) powerOffLocked(d time.Duration) {
	for _, other := range m.w.hosts() {
		m.w.net.block(m.host, other, d)
	}
	m.impair(silenceBound, d)
	m.process.exitLocked(d)
	m.boots++
}

func (m *machine) losePageCacheLocked(rng *random) {
	disk := m.disk.CrashClone(pick(rng, vfs.LoseUnsynced, vfs.LoseSome, vfs.LoseSome, vfs.KillProcess), rng.Rand)
	m.w.must(disk.SyncAll("/")) // what has survived was on the disk
	m.damageLocked(disk)
}

func powerLoss(m *machine, rng *random, d time.Duration) {
	m.crash(rng, func(when string) {
		m.w.history.add("fault", "power loss on %s%s, down for %v", m.name, when, brief(d))
		m.powerOffLocked(d)
		m.losePageCacheLocked(rng)
	})
}

func clusterPowerLoss(m *machine, rng *random, d time.Duration) {
	w := m.w
	w.mu.Lock()
	defer w.mu.Unlock()
	w.history.add("fault", "power loss on all brokers, down for up to %v", brief(d))
	for _, m := range w.machines {
		m.powerOffLocked(rng.between(d/4, d))
	}
	for _, m := range w.machines {
		m.losePageCacheLocked(rng)
	}
}

// emptyDisk loses all log directories, one of them, or one partition's directory.
func emptyDisk(m *machine, rng *random, d time.Duration) {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	if m.impair(0, 0); m.w.tampered {
		return // it may hold the spare copy
	}
	m.impair(silenceBound, d)
	m.process.exitLocked(d)
	dir := pick(rng, m.dirs...)
	gone := pick(rng, path.Dir(dir), path.Dir(dir), dir, path.Join(dir, pick(rng, m.w.tree.partitions()...).String()))
	m.w.history.add("fault", "kill -9 %s and remove %s, down for %v", m.name, gone, brief(d))
	disk := m.imageLocked().disk
	m.w.must(disk.RemoveAll(gone))
	m.w.must(disk.SyncAll("/"))
	m.damageLocked(disk)
}

// takeBackups snapshots each disk now and then, whether its broker runs or not.
func (w *world) takeBackups(ctx context.Context, rng *random) {
	for wait(ctx, rng.between(0, 5*time.Second)) {
		m := pick(rng, w.machines...)
		w.mu.Lock()
		if len(m.torn) == 0 {
			w.history.detail("disk", "backup of %s", m.name)
			m.backup = m.imageLocked().disk
		}
		w.mu.Unlock()
	}
}

func staleDisk(m *machine, rng *random, d time.Duration) {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	if m.impair(0, 0); m.backup == nil || m.w.tampered {
		return
	}
	m.impair(silenceBound, d)
	m.restored = true
	reboot := rng.chance(0.7)
	m.w.history.add("fault", "restore %s from its backup (reboot: %t), down for %v", m.name, reboot, brief(d))
	if reboot {
		m.powerOffLocked(d)
	}
	m.process.exitLocked(d)
	backup := image{m, m.backup}
	rebootShows := reboot && !backup.cleanShutdown() && !m.w.fsync.everything
	if !rebootShows && !backup.outdated() {
		// Neither the disk nor ZooKeeper shows that it is old.
		for _, p := range m.w.tree.partitions() {
			m.w.ledger.rollBack(p.partitionID)
		}
	}
	m.damageLocked(m.backup.Backup())
}

func (i image) cleanShutdown() bool {
	clean, _ := vfs.Exists(i.disk, path.Join(i.m.dirs[0], ".kafka_cleanshutdown"))
	return clean
}

// outdated reports whether ZooKeeper has a later generation of every log directory.
func (i image) outdated() bool {
	stored, _ := znode.DecodeGenerations(i.m.w.tree.data(znode.GenerationsPath(int32(i.m.host)))) // none: not outdated
	return !slices.ContainsFunc(i.m.dirs, func(dir string) bool {
		var generation int64
		data, _ := vfs.ReadFile(i.disk, path.Join(dir, ".barnabas_generation"), 64)
		_, _ = fmt.Sscan(string(data), &generation) // missing: 0
		return generation >= stored[dir]
	})
}

func fillDisk(m *machine, rng *random, d time.Duration) {
	free := pick[int64](rng, 0, 1<<20, 64<<20)
	m.w.history.add("fault", "the disk of %s has %d bytes free for %v", m.name, free, brief(d))
	m.impair(timeoutBound, d)
	m.full.Store(&fullDisk{time.Now().Add(d), free})
	m.wasLowOnSpace.Store(true)
}

func ioError(m *machine, rng *random, _ time.Duration) {
	m.setTrap(rng, &trap{reads: rng.chance(0.5), spring: func(op vfs.Op, name string) {
		m.ioFailed.Store(true)
		m.w.history.add("fault", "I/O error on %s: %s %s", m.name, op, name)
	}})
}

func partitionNetwork(m *machine, rng *random, d time.Duration) {
	share, direction := pick(rng, 0.3, 0.6, 1), pick(rng, "to", "from", "to and from")
	m.cut(slices.DeleteFunc(m.w.hosts(), func(host) bool { return !rng.chance(share) }), direction, d)
}

// cut blocks the links between this machine and some hosts.
func (m *machine) cut(hosts []host, direction string, d time.Duration) {
	w := m.w
	others := slices.DeleteFunc(hosts, func(h host) bool { return h == m.host })
	brokers := 0
	for _, h := range others {
		if direction != "from" {
			w.net.block(m.host, h, d)
		}
		if direction != "to" {
			w.net.block(h, m.host, d)
		}
		if int(h) <= len(w.machines) {
			brokers++
		}
	}
	switch controller := host(w.tree.controller()); {
	case brokers == len(w.machines)-1:
		m.impair(silenceBound, d)
	case slices.Contains(others, clientHost), brokers > 0 && (m.host == controller || slices.Contains(others, controller)):
		m.impair(unbounded, d)
	default:
		m.impair(timeoutBound, d)
	}
	w.history.add("fault", "%s has no traffic %s %v for %v (%d: ZooKeeper, %d: clients)", m.name, direction, others, brief(d), zookeeperHost, clientHost)
}

func resetConnections(m *machine, _ *random, _ time.Duration) {
	m.w.history.add("fault", "reset the connections of %s", m.name)
	m.impair(silenceBound, 0)
	m.current().net.reset()
}

func pause(m *machine, _ *random, d time.Duration) {
	d = min(d, longestPause)
	m.w.history.add("fault", "pause %s for %v", m.name, brief(d))
	m.impair(silenceBound, d)
	m.current().net.pause(d)
}

func expireSession(m *machine, _ *random, _ time.Duration) {
	m.w.history.add("fault", "expire the ZooKeeper session of %s", m.name)
	m.impair(silenceBound, 0)
	m.w.zk.expire(m.host)
}

func loseResponse(m *machine, _ *random, _ time.Duration) {
	m.impair(0, 0)
	m.w.zk.update(m.host, func(f *follower) { f.loseResponse = true })
}

func staleReads(m *machine, _ *random, d time.Duration) {
	m.impair(timeoutBound, min(d, sessionTimeout/2))
	m.w.zk.delay(m.host, min(d, sessionTimeout/2))
}
