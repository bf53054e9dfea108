package simulation

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/storage/gather"
	"barnabas/internal/zk/znode"
)

// This file says what brokers owe with the default settings for fsync.

const flushTopics = "log.flush.visible.topics"

// fsyncMode is what the brokers of a seed fsync before they acknowledge it.
type fsyncMode struct {
	transactions bool // the ledger may count on fsynced transactions
	everything   bool // and on all other records
	properties   map[string]string
}

// fsyncOfSeed gives two of nine seeds the defaults, and one only the fsync of transactions.
func fsyncOfSeed(seed uint64) fsyncMode {
	switch seed % 9 {
	case 1:
		return fsyncMode{transactions: true, properties: map[string]string{flushTransactions: "true"}}
	case 4, 7:
		return defaultFsync()
	}
	return fsyncMode{}
}

// gatheringOfSeed has the logs of odd seeds gather, which no simulated load would make them do. The sizes fit
// the simulation's batches, so that some of them gather and others go into the redo file.
func gatheringOfSeed(seed uint64) gather.Plan {
	if seed%2 == 0 && os.Getenv("BARNABAS_SIMULATION_GATHERING") != "always" {
		return gather.Plan{}
	}
	return gather.Plan{Batch: 200, Enough: 1000, Wait: 10 * time.Millisecond}
}

// defaultFsync has the values of a broker on the embedded ZooKeeper without any property. The
// simulated brokers must be given them, since they take ZooKeeper for an external one.
func defaultFsync() fsyncMode {
	defaults, err := config.NewBroker(nil)
	if err != nil {
		panic(err)
	}

	properties := map[string]string{}
	for _, entry := range defaults.Describe([]string{flushTopics, flushTransactions}) {
		properties[entry.Name] = *entry.Value
	}
	return fsyncMode{transactions: true, everything: true, properties: properties}
}

// checkLossReport handles a new child of znode.Losses or znode.PlainLosses.
func (w *world) checkLossReport(data []byte) {
	if !w.ledger.durableRecords {
		return
	}
	losses, err := znode.DecodeLosses(data)
	w.must(err)
	if len(losses) > 0 {
		w.history.violate(falseAlarm, "a possible loss is reported") // the history names the partition
	}
}

// simulatePowerLosses is simulate with power losses of all brokers among the faults of every seed.
func simulatePowerLosses(mode fsyncMode) func(uint64, []fault, *history, *totals) {
	return func(seed uint64, allowed []fault, h *history, totals *totals) {
		simulateWith(seed, mode, faultsNamed([]string{"cluster-power-loss"}), allowed, h, totals)
	}
}

//race:off repeats the simulation with further seeds
func TestByDefaultAPowerLossOfAllBrokersLosesNothing(t *testing.T) {
	s := readSettings(t)
	s.simulate = simulatePowerLosses(defaultFsync())
	if os.Getenv("BARNABAS_SIMULATION_FAULTS") == "" {
		s.faults = faultsNamed(harmlessToFsyncedData)
	}
	runSeeds(t, s)
}

//race:off repeats the simulation with further seeds
func TestTheDemandsOfTheDefaultFailWithoutFsync(t *testing.T) {
	mode := defaultFsync()
	mode.properties[flushTopics] = "none"
	simulate := simulatePowerLosses(mode)

	const seeds = 30
	unviolated := []string{durability, falseAlarm}
	for seed := uint64(1); seed <= seeds && len(unviolated) > 0; seed++ {
		h := &history{}
		synctest.Test(t, func(*testing.T) { simulate(seed, faultsNamed([]string{"power-loss"}), h, &totals{}) })
		t.Logf("seed %d violates %q", seed, h.violations)
		for _, violation := range h.violations {
			unviolated = slices.DeleteFunc(unviolated, func(name string) bool { return strings.HasPrefix(violation, name+":") })
		}
	}
	if len(unviolated) > 0 {
		t.Errorf("invariants that %d seeds without fsync have not violated = %q, want none", seeds, unviolated)
	}
}
