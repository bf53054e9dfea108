package simulation

import (
	"context"
	"fmt"
	"path"
	"time"

	"barnabas/internal/sys/vfs"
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
			f.inject(w.victim(rng.fork()), rng.fork(), d)
			w.totals.faults.Add(1)
			w.mu.Lock()
			w.healed = later(w.healed, time.Now().Add(d))
			w.mu.Unlock()
		}
	}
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
	t.countdown.Store(1 + rng.Int32N(60))
	m.current().trap.Store(t)
}

func kill(m *machine, rng *random, d time.Duration) {
	m.crash(rng, func(when string) {
		m.w.history.add("fault", "kill -9 %s%s, down for %v", m.name, when, brief(d))
		m.process.exitLocked(d)
	})
}

func restart(m *machine, _ *random, d time.Duration) {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	m.w.history.add("fault", "shut down %s, down for %v", m.name, brief(d))
	m.downUntil = later(m.downUntil, time.Now().Add(d))
	m.process.terminate()
}

// powerOffLocked ends the process without a word to its peers: they learn that
// its connections are gone only when the machine is back.
func (m *machine) powerOffLocked(d time.Duration) {
	for _, other := range m.w.hosts() {
		m.w.net.block(m.host, other, d)
	}
	m.process.exitLocked(d)
	m.boots++
}

func (m *machine) losePageCacheLocked(rng *random) {
	m.damageLocked(m.disk.CrashClone(pick(rng, vfs.LoseUnsynced, vfs.LoseSome, vfs.LoseSome, vfs.KillProcess), rng.Rand))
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
	if m.backup == nil {
		return
	}
	reboot := rng.chance(0.7)
	m.w.history.add("fault", "restore %s from its backup (reboot: %t), down for %v", m.name, reboot, brief(d))
	if reboot {
		m.powerOffLocked(d)
	}
	m.process.exitLocked(d)
	if !reboot || (image{m, m.backup}).cleanShutdown() {
		// Nothing on the disk shows that it is old.
		for _, p := range m.w.tree.partitions() {
			m.w.ledger.rollBack(p.partitionID)
		}
	}
	m.damageLocked(m.backup.CrashClone(vfs.KillProcess, nil))
}

func (i image) cleanShutdown() bool {
	clean, _ := vfs.Exists(i.disk, path.Join(i.m.dirs[0], ".kafka_cleanshutdown"))
	return clean
}

func fillDisk(m *machine, rng *random, d time.Duration) {
	free := pick[int64](rng, 0, 1<<20, 64<<20)
	m.w.history.add("fault", "the disk of %s has %d bytes free for %v", m.name, free, brief(d))
	m.full.Store(&fullDisk{time.Now().Add(d), free})
}

func ioError(m *machine, rng *random, _ time.Duration) {
	m.setTrap(rng, &trap{reads: rng.chance(0.5), spring: func(op vfs.Op, name string) {
		m.w.history.add("fault", "I/O error on %s: %s %s", m.name, op, name)
	}})
}

func partitionNetwork(m *machine, rng *random, d time.Duration) {
	share, direction := pick(rng, 0.3, 0.6, 1), pick(rng, "to", "from", "to and from")
	var others []host
	for _, h := range m.w.hosts() {
		if h == m.host || !rng.chance(share) {
			continue
		}
		others = append(others, h)
		if direction != "from" {
			m.w.net.block(m.host, h, d)
		}
		if direction != "to" {
			m.w.net.block(h, m.host, d)
		}
	}
	m.w.history.add("fault", "%s has no traffic %s %v for %v (%d: ZooKeeper, %d: clients)", m.name, direction, others, brief(d), zookeeperHost, clientHost)
}

func resetConnections(m *machine, _ *random, _ time.Duration) {
	m.w.history.add("fault", "reset the connections of %s", m.name)
	m.current().net.reset()
}

func pause(m *machine, _ *random, d time.Duration) {
	d = min(d, longestPause)
	m.w.history.add("fault", "pause %s for %v", m.name, brief(d))
	m.current().net.pause(d)
}

func expireSession(m *machine, _ *random, _ time.Duration) {
	m.w.history.add("fault", "expire the ZooKeeper session of %s", m.name)
	m.w.zk.expire(m.host)
}

func loseResponse(m *machine, _ *random, _ time.Duration) {
	m.w.zk.update(m.host, func(f *follower) { f.loseResponse = true })
}

func staleReads(m *machine, _ *random, d time.Duration) {
	m.w.zk.delay(m.host, min(d, sessionTimeout/2))
}
