package broker

import (
	"cmp"
	"slices"

	"barnabas/internal/diagnosis/notify"
	"barnabas/internal/protocol/problem"
)

// attachNotifier lets whichever broker posts to notify.url collect this broker's problems. startHistory runs the loop.
func (b *Broker) attachNotifier(problems func() []problem.Problem) {
	c := b.config.Load()
	pool := b.peers.NewPool("notify")
	b.onClose("notify connections", func() error { pool.Close(); return nil })

	b.notifier = notify.New(notify.Options{
		ID: b.info.ID, Cluster: cmp.Or(c.String("notify.name"), b.info.ClusterID),
		URL: c.String("notify.url"), HeartbeatURL: c.String("notify.heartbeat.url"), Interval: c.Duration("history.interval.ms"),
		Brokers: b.expectedBrokers, Problems: problems, Send: pool.OrLocal(b.api.Local), Dial: b.dial,
		FS: b.fs, Dirs: b.storage.OnlineDirs,
	})
	b.notifier.Handle(b.api.Commands)
	b.ReportProblems("its notifications", b.notifier.Problems)
}

// expectedBrokers returns those that are registered or have a replica. One that was decommissioned is neither.
func (b *Broker) expectedBrokers() (ids []int32) {
	cluster := b.metadata.Cluster()
	for _, broker := range slices.Concat(cluster.Brokers, b.metadata.Fenced(cluster)) {
		ids = append(ids, broker.ID)
	}
	return ids
}
