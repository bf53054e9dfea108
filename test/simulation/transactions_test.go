package simulation

import (
	"slices"
	"time"

	"barnabas/internal/zk/znode"
	"barnabas/test/support/bank"
)

// This file says what brokers owe once they fsync transactions.

// flushTransactions is off by default here, because the brokers take ZooKeeper for an external one.
const flushTransactions = "log.flush.transactions"

// reboots drop no byte, which the brokers cannot know. They are false alarms.
var reboots = []fault{
	{"reboot", reboot},
	{"cluster-reboot", clusterReboot},
}

// transactionModes follow bankModes in TestBank.
var transactionModes = []bankMode{
	{fsyncTransactions: true, faults: []string{"reboot", "cluster-reboot"}},
	{fsyncTransactions: true, faults: []string{"power-loss", "cluster-power-loss"}},
	{fsyncTransactions: true, fsyncInput: true, faults: []string{"power-loss", "cluster-power-loss"}},
}

func reboot(m *machine, rng *random, d time.Duration) {
	m.crash(rng, func(when string) {
		m.w.history.add("fault", "reboot %s%s, down for %v", m.name, when, brief(d))
		m.powerOffLocked(d)
	})
}

func clusterReboot(m *machine, rng *random, d time.Duration) {
	w := m.w
	w.mu.Lock()
	defer w.mu.Unlock()
	w.history.add("fault", "reboot all brokers, down for up to %v", brief(d))
	for _, m := range w.machines {
		m.powerOffLocked(rng.between(d/4, d))
	}
}

// harmlessToFsyncedData are the faults that give a broker no reason to doubt what it has fsynced.
var harmlessToFsyncedData = []string{
	"kill", "restart", "power-loss", "cluster-power-loss", "full-disk", "partition", "connection-reset",
	"pause", "session-expiry", "lost-response", "stale-reads",
}

// keepsFsyncedData reports whether the seed has only such faults.
func (w *world) keepsFsyncedData() bool {
	return !slices.ContainsFunc(w.faults, func(f fault) bool { return !slices.Contains(harmlessToFsyncedData, f.name) })
}

// isDurable reports whether txn, which may be nil, must survive every fault of the seed.
func (l *ledger) isDurable(txn *transaction) bool { return txn != nil && l.durableTransactions }

// judgeTransactions is judgeBank for a bank with a sink, which also notices a needless abort.
func (c *client) judgeTransactions(mode bankMode, findings, rejections bank.Findings) {
	w := c.w
	all := slices.Concat(findings, rejections)
	ioFailed := slices.ContainsFunc(w.machines, func(m *machine) bool { return m.ioFailed.Load() })
	lossReported := w.reportsLoss(mode.fsync)
	switch {
	case ioFailed && len(w.tree.children(znode.Losses)) > 0:
		// No reboot explains such a loss, so it aborts what is open. Only the sink cannot make that good.
		others := slices.DeleteFunc(slices.Clone(findings), func(f bank.Finding) bool {
			return f.Job == bank.Sink && f.Kind == bank.Lost
		})
		c.judgeBank(others, lossReported)
	case !mode.fsyncTransactions:
		c.judgeBank(all, lossReported)
	case !lossReported || w.injects("reboot") && !w.injects("power-loss"):
		c.judgeBank(all, false)
	case mode.fsyncInput:
		c.judgeBank(slices.Concat(all.DespitePlainLoss(), all.Of(bank.Teller)), false)
	default:
		c.judgeBank(all.DespitePlainLoss(), false)
	}
}
