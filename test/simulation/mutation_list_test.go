package simulation

// mutations each remove one safeguard, by inserting code after a line of the
// product in a build overlay. REMOVED is true while the mutation is selected.
// internal/lint/lists checks that each line exists.
var mutations = []struct {
	name, file, after, insert string
	violates                  string // a pattern; empty for a further part of the previous mutation
	faults                    string // that the seeds draw from; empty for the default ones
}{
	{
		name:     "rejoin-rule", // a broker that has lost data registers while its ISRs have other members
		file:     "internal/cluster/membership/rejoin_rules.go",
		after:    "func decideByState(f replicaFacts) rejoinStep {",
		insert:   "if REMOVED && len(f.state.ISR) > 1 { return leaveAlone }",
		violates: durability + "|" + agreement,
	},
	{
		name:     "independent-overrides", // one bad key cancels all overrides of a topic
		file:     "internal/config/cleanup.go",
		after:    "t, err := b.Topic(overrides)",
		insert:   "if REMOVED && err != nil { return b.topicDefault, err }",
		violates: retention + "|" + durability,
	},
	{
		name:     "barrier-before-read", // decisions rest on stale ZooKeeper reads
		file:     "internal/zk/zookeeper/barrier.go",
		after:    "func (c *Client) Barrier(ctx context.Context) error {",
		insert:   "if REMOVED { return nil }",
		violates: retention + "|" + durability,
	},
	{
		name:   "barrier-before-read", // a config that seems to be missing would suspend cleanup, and mask it
		file:   "internal/cluster/dynconfig/topics.go",
		after:  "s.err = errNoConfig",
		insert: "if REMOVED { s.err = nil }",
	},
	{
		name:     "safe-election", // the last member of an ISR leads although it has lost data
		file:     "internal/cluster/membership/rejoin_rules.go",
		after:    "func decideByState(f replicaFacts) rejoinStep {",
		insert:   "if REMOVED && len(f.state.ISR) == 1 { return leaveAlone }",
		violates: durability + "|" + agreement,
	},
	{
		name:     "missed-tombstones", // a returning, new or rolled-back replica appends across expired tombstones
		file:     "internal/replica/compaction.go",
		after:    "func (p *Partition) rewind(log *storage.Log, leader wire.Compaction) error {",
		insert:   "if REMOVED { return nil }",
		violates: compaction + "|" + atomicity + "|" + liveness,
	},
	{
		name:     "verified-epochs", // a stale replica's corrupt epoch checkpoint overrules ZooKeeper
		file:     "internal/cluster/membership/restore.go",
		after:    "epoch := end.Epoch",
		insert:   "if REMOVED { epoch = log.StoredEpoch() }",
		violates: durability + "|" + liveness,
		faults:   "flip-epochs",
	},
	{
		name:   "verified-epochs",
		file:   "internal/storage/epochs_load.go",
		after:  "func (ld *loader) useListedEpochs(m *manifest.Manifest) {",
		insert: "if REMOVED { return }",
	},
	{
		name:   "verified-epochs",
		file:   "internal/storage/epochs_load.go",
		after:  "allRead := ld.unreadTo <= from",
		insert: "if REMOVED { return nil }",
	},
	{
		name:   "verified-epochs",
		file:   "internal/storage/lastbatch.go",
		after:  "func (l *Log) ConfirmedEpoch() int32 {",
		insert: "if REMOVED { return l.LatestEpoch() }",
	},
	{
		name:     "mount-id", // a remounted volume is trusted because the boot id is unchanged
		file:     "internal/storage/pagecache.go",
		after:    "func pageCacheID(fsys vfs.FS, dir, boot string) string {",
		insert:   "if REMOVED { return boot }",
		violates: durability,
		faults:   "remount",
	},
	{
		name:     "generation", // a restored directory is trusted because it is consistent in itself
		file:     "internal/cluster/membership/generation.go",
		after:    "found, err := m.readGeneration(d.Path)",
		insert:   "if REMOVED { continue }",
		violates: durability + "|" + agreement,
		faults:   "stale-disk,restart,kill",
	},
	{
		name:     "missing-first-segment", // its removal passes for retention, and the followers delete theirs
		file:     "internal/storage/manifest/plan.go",
		after:    "func (p *planner) listed(s Segment, last bool) {",
		insert:   "if REMOVED && p.floor(s.Base) < 0 { return }",
		violates: retention + "|" + durability,
		faults:   "remove-segment",
	},
	{
		name:     "missing-middle-segment", // its removal passes for a gap
		file:     "internal/storage/manifest/plan.go",
		after:    "func (p *planner) listed(s Segment, last bool) {",
		insert:   "if _, ok := p.file(s.Base); REMOVED && !ok && p.floor(s.Base) >= 0 { return }",
		violates: durability + "|" + agreement,
		faults:   "remove-segment",
	},
	{
		name:     "corrupt-commit", // a coordinator skips a corrupt batch, and serves its state as absent
		file:     "internal/coordinator/load.go",
		after:    "b := split.Batch()",
		insert:   "if REMOVED && b.Check() != nil { next = max(next, b.NextOffset()); continue }",
		violates: durability,
		faults:   "flip-record",
	},
	{
		name:   "corrupt-commit",
		file:   "internal/storage/read_verify.go",
		after:  "from = firstToCheck(from, gap)",
		insert: `if REMOVED && l.tp.Topic == "__consumer_offsets" { return nil }`,
	},
	{
		name:   "corrupt-commit",
		file:   "internal/storage/damage.go",
		after:  "cold := s.Cold.Load()",
		insert: `if REMOVED && l.tp.Topic == "__consumer_offsets" { return nil }`,
	},
	{
		name:  "corrupt-commit",
		file:  "internal/coordinator/log.go",
		after: "func (l leaderLog) Read(offset, upTo int64, buf []byte) ([]byte, error) {",
		insert: "if REMOVED { s, err := l.Log().Read(offset, len(buf), upTo, true); if err != nil { return nil, err }; " +
			"defer s.Release(); buf = make([]byte, s.Len); n, _ := s.ReadAt(buf, 0); return buf[:n], nil }",
	},
	{
		name:   "corrupt-commit", // a handover would load the other replica's copy, and mask it
		file:   "internal/replica/repair.go",
		after:  "func (p *Partition) yieldsForDamage() bool {",
		insert: `if REMOVED && p.Topic == "__consumer_offsets" { return false }`,
	},
	{
		name:     "absent-replicas", // an election waits for a broker that was gone before the power loss
		file:     "internal/replica/lost.go",
		after:    "p.addLineage(&end)",
		insert:   "if REMOVED { m.o.Covered = nil }",
		violates: availability,
		faults:   "broker-loss",
	},
	{
		name:     "eligible-leaders", // after a full stop, a partition waits for the last broker that stopped
		file:     "internal/cluster/controller/core/eligible.go",
		after:    "next.Eligible, next.MinISR = nil, 0",
		insert:   "if REMOVED { return next }",
		violates: availability,
		faults:   "clean-stops",
	},
	{
		name:     "unverified-eligible", // an eligible replica that has lost data stays eligible
		file:     "internal/cluster/membership/rejoin_rules.go",
		after:    "func decideByState(f replicaFacts) rejoinStep {",
		insert:   "if REMOVED && f.isEligible() { return leaveAlone }",
		violates: durability + "|" + agreement,
		faults:   "clean-stops,empty-disk",
	},
	{
		name:     "throttle-debt", // the debt of a replication throttle has no limit
		file:     "internal/replica/throttle.go",
		after:    "b.Used += float64(bytes)",
		insert:   "if REMOVED && b.Debt() > 0 { return max(b.Delay(maxThrottleDelay), time.Millisecond) }",
		violates: liveness + "|" + availability,
		faults:   "throttle,restart",
	},
	{
		name:     "diverged-voter", // a voter that is restored from a newer copy than the others never accepts an entry
		file:     "internal/zk/quorum/agreement.go",
		after:    "func (m *member) assess(in *inbound) {",
		insert:   "if REMOVED { return }",
		violates: agreement + "|" + liveness,
		faults:   "voter-restore",
	},
	{
		name:     "peer-identity", // a broker trusts whoever has the address, and obeys any newer broker epoch
		file:     "internal/protocol/peer/identity.go",
		after:    `verify := c.o.Cluster.ID != ""`,
		insert:   "if REMOVED { verify = false }",
		violates: liveness + "|" + availability + "|" + durability,
		faults:   "swap-addresses",
	},
	{
		name:   "peer-identity",
		file:   "internal/cluster/membership/registration.go",
		after:  "known := m.Epoch()",
		insert: "if REMOVED { return nil }",
	},
	{
		name:   "peer-identity",
		file:   "internal/replica/manager.go",
		after:  "CheckController(controllerEpoch int32, brokerEpoch int64) wire.Code {",
		insert: "if REMOVED && brokerEpoch > m.brokerEpoch() { brokerEpoch = -1 }",
	},
	{
		name:     "connected-controller", // a controller that one leader cannot reach stays in office
		file:     "internal/cluster/health/links.go",
		after:    "report, ok := v.View[candidate]",
		insert:   `if REMOVED { return "" }`,
		violates: availability,
		faults:   "cut-link",
	},
}
