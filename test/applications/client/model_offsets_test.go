//go:build interop

package client

import (
	"context"
	"time"

	"barnabas/client"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

// startJob joins with Largest, under which a missing offset skips records.
func (m *model) startJob(topic string, storage client.Storage, options ...client.ConsumerOption) (*client.Consumer, *client.Stream) {
	return m.joinOn(topic, append(options, client.OffsetReset(client.Largest), client.OffsetStorage(storage))...)
}

// wantResumption fails unless the next run of a job begins at an offset.
func (m *model) wantResumption(after, topic string, storage client.Storage, want int64) {
	job, stream := m.startJob(topic, storage)
	defer job.Close()
	m.fill(topic, 1) // even a job that has skipped the others gets this record

	first, err := stream.Next(m.ctx)
	fixture.Check(m.t, err)
	if first.Offset != want {
		m.t.Errorf("after %s: first offset = %d, want %d", after, first.Offset, want)
	}
	real.Until(m.t, time.Minute, "the job commits", func() bool { return job.Commit(m.ctx) == nil })
}

// crashNewGroup ends a group's first run at its first record, without Close.
func (m *model) crashNewGroup() {
	storage := []client.Storage{client.InZooKeeper, client.InKafka, client.InBoth}[m.random.IntN(3)]
	earlier := m.random.IntN(5)
	m.fill("crash", earlier)

	n := newNetwork(m.t)
	job, stream := m.startJob("crash", storage, client.AutoCommit(time.Hour),
		client.ZooKeeper(n.relayOf(m.ZooKeeper())), client.SessionTimeout(4*time.Second))
	defer job.Close()
	m.fill("crash", 1+m.random.IntN(10))
	wantError(m.t, stream.Process(m.ctx, func(context.Context, client.Message) error { return errHandler }), errHandler)

	n.freeze(m.ZooKeeper())
	defer n.thaw()
	m.awaitExpiry(job)
	m.wantResumption("a crash before the first commit", "crash", storage, int64(earlier))
}

// moveIdleOffset moves an offset that does not change from ZooKeeper to Kafka, where it may then expire.
func (m *model) moveIdleOffset() {
	earlier := m.random.IntN(5)
	m.fill("idle", earlier)
	commit := func(job *client.Consumer) {
		real.Until(m.t, time.Minute, "the job commits", func() bool { return job.Commit(m.ctx) == nil })
	}

	for _, storage := range []client.Storage{client.InZooKeeper, client.InBoth} {
		job, _ := m.startJob("idle", storage, client.AutoCommit(time.Duration(m.random.IntN(2))*time.Hour))
		commit(job)
		job.Close()
	}
	m.fill("idle", 2+m.random.IntN(10))
	m.wantResumption("a dual commit", "idle", client.InKafka, int64(earlier))

	job, _ := m.startJob("idle", client.InKafka, client.AutoCommit(time.Duration(m.random.IntN(2))*time.Hour))
	real.Until(m.t, time.Minute, "the offset is removed, as by its expiry", func() bool {
		deleted, err := m.admin.DeleteOffsets(m.ctx, "g", kadm.TopicsSet{"idle": {0: {}}})
		return err == nil && deleted.Error() == nil
	})
	commit(job)
	job.Close()
	m.wantResumption("an expiry", "idle", client.InKafka, int64(earlier)+1)
}
