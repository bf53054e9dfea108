package simulation

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/test/support/bank"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// application is the invariant that the bank's checker finds nothing.
const application = "application"

// bankFaults accompany the power losses of a seed. None of them loses what a disk holds.
var bankFaults = []string{
	"kill", "restart", "full-disk", "io-error", "partition", "connection-reset", "pause",
	"session-expiry", "lost-response", "stale-reads",
}

// bankMode is what the brokers of a seed fsync, and how they go down.
type bankMode struct {
	fsync             bool // every topic
	fsyncTransactions bool
	fsyncInput        bool // the transfers
	faults            []string
}

// bankModes take turns, so that three seeds in a row have each of them.
var bankModes = []bankMode{
	{fsync: true, faults: []string{"power-loss", "cluster-power-loss"}},
	{fsync: false, faults: []string{"power-loss"}},
	{fsync: false, faults: []string{"cluster-power-loss"}},
}

// TestBank runs the application of package bank through power losses and other faults.
//
//race:both divides its variants
func TestBank(t *testing.T) {
	modes := slices.Concat(bankModes, transactionModes)
	s := readSettings(t)
	s.simulate = func(seed uint64, allowed []fault, h *history, totals *totals) {
		simulateBank(seed, modes[seed%uint64(len(modes))], allowed, h, totals)
	}
	if s.limit == 0 && os.Getenv("BARNABAS_SIMULATION_SEEDS") == "" {
		s.seeds = len(modes)
	}
	if os.Getenv("BARNABAS_SIMULATION_FAULTS") == "" {
		s.faults = faultsNamed(bankFaults)
	}
	runSeeds(t, s)
}

func faultsNamed(names []string) []fault {
	return slices.DeleteFunc(slices.Concat(faults, reboots), func(f fault) bool { return !slices.Contains(names, f.name) })
}

func simulateBank(seed uint64, mode bankMode, allowed []fault, h *history, totals *totals) {
	ctx, cancel := context.WithCancel(context.Background())
	rng := newRandom(seed)
	h.start = time.Now()
	w := &world{
		ctx: ctx, history: h, totals: totals, ledger: newLedger(),
		changes: make(chan struct{}), tree: &tree{nodes: map[string]*jute.GetDataResponse{}},
	}
	defer w.running.Wait()
	defer cancel()
	w.net = newNetwork(rng.fork(), pick(rng, time.Millisecond, 5*time.Millisecond, 20*time.Millisecond))
	w.wakeClients()
	w.faults = faultsNamed(mode.faults)
	for range rng.IntN(3) {
		w.faults = append(w.faults, pick(rng, allowed...))
	}
	w.zk = startEnsemble(w)
	cluster := w.startBankBrokers(rng.fork(), mode)

	c := w.newClient(ctx, "check", rng.fork())
	defer c.close()
	cluster.Dial = c.net.Dial
	protocol := rng.IntN(3)
	featureOn := seed/4%2 == 1
	if mode.fsyncTransactions && !featureOn {
		protocol = 1 // as clients choose it
	}
	b := bank.New(bank.Options{
		Protocol: protocol, Rate: 4, Interval: time.Second, Patience: 2 * recoveryTimeout, Sink: true,
		Logf: func(format string, args ...any) { h.detail("bank", "%s", fmt.Sprintf(format, args...)) },
	})
	if !c.eventually(c.healthy) || !c.eventually(func() error { return b.Create(ctx, cluster) }) {
		return
	}
	// Coordinators record that a commit had an epoch of its own only once the feature is on.
	if featureOn && !c.eventually(c.enableTransactionsV2) {
		return
	}
	run := b.Start(ctx, cluster)
	defer func() { run.Stop() }()
	if !c.eventually(func() error { return run.Await(1) }) {
		return
	}

	faulty, stop := context.WithTimeout(ctx, rng.between(15*time.Second, 30*time.Second))
	defer stop()
	var actors sync.WaitGroup
	injecting, writing := rng.fork(), rng.fork()
	actors.Go(func() { w.injectFaults(faulty, injecting) })
	actors.Go(func() { w.writeBackSomeLogs(faulty, writing) })
	for wait(faulty, rng.between(0, 40*time.Second)) {
		h.add("bank", "crashes and starts again")
		run.Stop()
		run = b.Start(ctx, cluster)
	}
	actors.Wait()
	w.heal()
	// A job whose position is beyond the input's lost tail would think itself done, so each first gets on.
	if c.eventually(c.healthy) && c.eventually(func() error { return run.Await(1) }) {
		findings := run.Finish()
		rejections := b.Rejections()
		if protocol != 1 && !featureOn {
			// Without that record, a new coordinator takes a repeated EndTxn for that of a fenced producer.
			rejections = rejections.Without(bank.Fenced)
		}
		c.judgeTransactions(mode, findings, rejections)
	}
	transfers, transactions := b.Acknowledged()
	totals.records.Add(int64(transfers))
	totals.transactions.Add(int64(transactions))
}

func (w *world) startBankBrokers(rng *random, mode bankMode) bank.Cluster {
	chosen := map[string]string{
		"replica.lag.time.max.ms":              pick(rng, "4000", "10000"),
		"auto.leader.rebalance.enable":         pick(rng, "true", "false"),
		"transaction.state.log.num.partitions": pick(rng, "1", "2"),
	}
	if mode.fsyncTransactions {
		chosen[flushTransactions] = "true"
	}
	if mode.fsyncInput {
		chosen[flushTopics] = ".*-" + string(bank.Transfers)
	}
	if mode.fsync {
		chosen[flushTopics] = ".*"
	}
	w.chooseReplication(rng, chosen)
	w.history.add("setup", "latency up to %v, 3 brokers with %v", w.net.latency, chosen)
	properties := maps.Clone(brokerProperties)
	maps.Copy(properties, chosen)
	maps.Copy(properties, map[string]string{
		"group.coordinator.rebalance.protocols":        "classic,share",
		"share.coordinator.state.topic.num.partitions": "1",
		// Each roll is an fsync, which would leave the coordinators little to lose.
		"offsets.topic.segment.bytes":         "65536",
		"transaction.state.log.segment.bytes": "65536",
	})
	w.backups.configure(properties)
	var brokers, registries []string
	for h := host(1); h <= 3; h++ {
		brokers = append(brokers, brokerAddress(int32(h)))
		registries = append(registries, h.addr(8081).String())
		properties["schema.registry.listen"] = h.addr(8081).String()
		w.machines = append(w.machines, newMachine(w, h, []string{"/data/a"}, properties))
	}
	for _, m := range w.machines {
		w.running.Go(m.supervise)
		wait(w.ctx, time.Millisecond)
	}
	return bank.Cluster{Bootstrap: strings.Join(brokers, ","), Registries: registries}
}

func (c *client) enableTransactionsV2() error {
	request := &kmsg.UpdateFeaturesRequest{
		Version: 1, TimeoutMillis: 5000,
		FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: "transaction.version", MaxVersionLevel: 2, UpgradeType: 1},
		},
	}
	response := call[*kmsg.UpdateFeaturesResponse](c, c.w.tree.controller(), request)
	switch {
	case response == nil:
		return noResponse
	case response.ErrorCode != 0:
		return wire.Code(response.ErrorCode)
	}
	return wire.Code(response.Results[0].ErrorCode).Err()
}

// writeBackSomeLogs does what the kernel may do at any time: it makes one partition durable, and
// leaves the others. A power loss then finds the logs of a transaction at different points.
func (w *world) writeBackSomeLogs(ctx context.Context, rng *random) {
	for wait(ctx, rng.between(0, time.Second)) {
		p := pick(rng, w.tree.partitions()...)
		w.history.detail("disk", "%v is written back", p)
		w.mu.Lock()
		for _, m := range w.machines {
			writeBack(m.disk, path.Join(m.dirs[0], p.String()))
		}
		w.mu.Unlock()
	}
}

// writeBack makes a directory durable with its files. It ignores errors, because the broker may
// remove any of them meanwhile.
func writeBack(disk *vfs.Mem, dir string) {
	files, _ := disk.ReadDir(dir)
	for _, entry := range files {
		if f, err := disk.OpenFile(path.Join(dir, entry.Name()), os.O_RDWR, 0); err == nil {
			_ = f.Sync()
			_ = f.Close()
		}
	}
	_ = disk.SyncDir(dir)
	_ = disk.SyncDir(path.Dir(dir))
}

// judgeBank accepts no finding, unless several brokers without fsync have had a power loss or a
// failed volume, and the cluster reports a possible loss. It cannot know then whether any record is gone,
// and aborts the commits that it cannot prove. Even so nothing may hang, and nothing uncommitted may show.
func (c *client) judgeBank(findings bank.Findings, lossReported bool) {
	if lossReported {
		c.w.history.add("check", "a possible loss is reported; the bank finds %v", findings)
		findings = findings.Only(bank.Hanging, bank.Stalled, bank.Uncommitted)
	}
	for _, f := range findings {
		c.w.history.violate(application, "%v", f)
	}
}

// reportsLoss reports whether the exception of judgeBank applies.
func (w *world) reportsLoss(fsync bool) bool {
	cachesLost := 0
	w.mu.Lock()
	for _, m := range w.machines {
		if m.boots > 0 || m.volumeFailed.Load() {
			cachesLost++
		}
	}
	w.mu.Unlock()
	reports := len(w.tree.children(znode.Losses)) + len(w.tree.children(znode.PlainLosses))
	return !fsync && cachesLost > 1 && reports > 0
}
