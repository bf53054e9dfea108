package simulation

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"barnabas/internal/backup"
	"barnabas/internal/bucket/memory"
	"barnabas/test/support/bank"
)

// restorable is the invariant that a backup is intact, that its restore is a consistent cut, and that
// the restore of a topic has its records and skips no work.
const restorable = "restorable"

// TestBackup destroys a cluster that runs the bank amid faults, and resumes the bank on its restore.
// On another cluster, it then purges and deletes topics beside a backlog, and restores them one by one.
// On a third, an even seed does so beside a store that is slow or dead.
//
//race:both divides its variants
func TestBackup(t *testing.T) {
	s := readSettings(t)
	s.simulate = func(seed uint64, allowed []fault, h *history, totals *totals) {
		simulateBackup(seed, allowed, h, totals)
		if len(h.violations) == 0 {
			simulatePurges(seed, h, totals)
		}
		if len(h.violations) == 0 && seed%2 == 0 { // it moves too many megabytes for the first seed, which is raced
			simulateSlowStore(seed, h, totals)
		}
	}
	if s.limit == 0 && os.Getenv("BARNABAS_SIMULATION_SEEDS") == "" {
		s.seeds = 2
	}
	if os.Getenv("BARNABAS_SIMULATION_FAULTS") == "" {
		s.faults = faultsNamed(bankFaults)
	}
	runSeeds(t, s)
}

func simulateBackup(seed uint64, allowed []fault, h *history, totals *totals) {
	rng := newRandom(seed)
	mode := bankModes[seed%uint64(len(bankModes))]
	h.start = time.Now()
	store := &backups{memory.New(), map[string]string{
		"backup.max.lag.ms":   pick(rng, "3000", "9000"),
		"backup.retention.ms": pick(rng, "4000", "4000", "20000", "3600000"),
		flushTransactions:     fmt.Sprint(seed/2%2 == 1),
	}}
	h.add("setup", "seed %d: a backup with %v", seed, store.properties)
	b := bank.New(bank.Options{
		Protocol: rng.IntN(3), Rate: 4, Interval: time.Second, Patience: 2 * recoveryTimeout,
		Logf: func(format string, args ...any) { h.detail("bank", "%s", fmt.Sprintf(format, args...)) },
	})
	latency := pick(rng, time.Millisecond, 5*time.Millisecond, 20*time.Millisecond)

	original := startBackedUp(rng.fork(), h, totals, store, latency, mode.fsync)
	defer original.destroy()
	original.w.faults = faultsNamed(mode.faults)
	for range rng.IntN(3) {
		original.w.faults = append(original.w.faults, pick(rng, allowed...))
	}
	packed := seed%2 == 1
	lossReported, ok := original.runBankUntilDestroyed(b, packed, mode.fsync)
	if !ok {
		return
	}
	verifyBackup(store, h)

	restored := startBackedUp(rng.fork(), h, totals, store, latency, true)
	defer restored.destroy()
	restored.w.faults = faultsNamed([]string{pick(rng, linkFaults...)})
	if !restored.eventually(restored.healthy) {
		return
	}
	var striking sync.WaitGroup
	strikes, d := rng.fork(), pick(rng, 0, 5*time.Second)
	striking.Go(func() {
		restored.suffer(d, strikes)
		restored.w.heal()
	})
	report, ok := restored.restore()
	striking.Wait()
	if !ok || !restored.eventually(restored.healthy) {
		return
	}
	if !report.Consistent {
		h.violate(restorable, "the restore is no consistent cut: %v %v", report.Problems, report.Warnings)
	}
	restored.judgeBank(b.Start(restored.ctx, restored.cluster).Finish().Without(bank.Lost), lossReported)
	transfers, transactions := b.Acknowledged()
	totals.records.Add(int64(transfers))
	totals.transactions.Add(int64(transactions))
}

// runBankUntilDestroyed gives each broker enough partitions to write packs, if packed is set.
func (x backedUp) runBankUntilDestroyed(b *bank.Bank, packed, fsync bool) (lossReported, ok bool) {
	if !x.eventually(x.healthy) || !x.eventually(func() error { return b.Create(x.ctx, x.cluster) }) {
		return false, false
	}
	if packed && !x.create("quiet", 42, 1, 2, 3) {
		return false, false
	}
	run := b.Start(x.ctx, x.cluster)
	defer run.Stop()
	if !x.eventually(func() error { return run.Await(1) }) || !x.backUpNow(nil) {
		return false, false
	}
	x.suffer(x.rng.between(5*time.Second, 30*time.Second), x.rng)
	if x.rng.chance(0.4) { // otherwise the faults last into the disaster
		x.w.heal()
		if !x.eventually(x.healthy) || !x.backUpNow(nil) {
			return false, false
		}
		wait(x.ctx, x.rng.between(0, 4*time.Second))
	}
	lossReported = x.w.reportsLoss(fsync)
	x.w.history.add("fault", "the cluster is destroyed")
	x.destroy()
	return lossReported, true
}

// suffer injects faults of the cluster and the store for d. The cluster's may last longer.
func (x backedUp) suffer(d time.Duration, rng *random) {
	ctx, cancel := context.WithTimeout(x.ctx, d)
	defer cancel()
	var actors sync.WaitGroup
	injecting, writing, storing := rng.fork(), rng.fork(), rng.fork()
	actors.Go(func() { x.w.backups.injectFaults(ctx, x.w.history, storing) })
	actors.Go(func() {
		// These choose among the partitions, of which a cluster that is restored has none at first.
		for len(x.w.tree.partitions()) == 0 && wait(ctx, 20*time.Millisecond) {
		}
		actors.Go(func() { x.w.writeBackSomeLogs(ctx, writing) })
		x.w.injectFaults(ctx, injecting)
	})
	actors.Wait()
}

func verifyBackup(store *backups, h *history) {
	results, err := store.settings().Verify(context.Background(), backup.Selection{})
	if err != nil || len(results) != 1 || len(results[0].Bad) > 0 || results[0].Error != "" {
		h.violate(restorable, "verify: %+v, %v", results, err)
	}
}
