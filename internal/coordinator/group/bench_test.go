package group_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/group"
	"barnabas/internal/coordinator/memlog"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func benchRuntime(changes ...func(*group.Config)) *coordinator.Runtime[*group.Machine] {
	return coordinator.New(coordinator.Options[*group.Machine]{
		Topic: "__consumer_offsets",
		New: func(int32, int32) *group.Machine {
			conf := group.Config{MinSession: time.Second, MaxSession: time.Hour, MaxSize: 1000, MaxMetadata: 4096, Retention: time.Hour,
				CheckInterval: time.Hour, MaxRecord: func() int { return 1 << 20 }, NewID: func() string { return "id" }}
			for _, change := range changes {
				change(&conf)
			}
			return group.New(conf)
		},
	})
}

func do[R any](r *coordinator.Runtime[*group.Machine], f func(m *group.Machine, from coordinator.Caller, now time.Time, out *coordinator.Effects)) R {
	w := make(waiter, 1)
	r.Do(0, w, func(m *group.Machine, now time.Time, out *coordinator.Effects) { f(m, w, now, out) })
	a := <-w
	if a.response == nil {
		panic(a.code)
	}
	return a.response.(R)
}

func commitOf(id, member string, generation int32, partitions int, offset int64) *group.Commit {
	c := &group.Commit{Group: id, Member: member, Generation: generation}
	for p := range int32(partitions) {
		c.Offsets = append(c.Offsets, group.CommitOffset{Topic: "topic", Partition: p, Offset: offset, LeaderEpoch: -1, Expire: -1})
	}
	return c
}

func commits(r *coordinator.Runtime[*group.Machine], c *group.Commit) {
	do[*group.Commit](r, func(m *group.Machine, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
		m.Commit(c, from, now, out)
	})
}

// BenchmarkLoad100000Offsets loads a partition with that many offsets.
func BenchmarkLoad100000Offsets(b *testing.B) {
	var p memlog.Partition
	r := benchRuntime()
	r.Elected(0, p.Lead())
	led(r)
	for g := range 1000 {
		commits(r, commitOf(fmt.Sprint("group-", g), "", -1, 100, 5))
	}
	r.Resigned(0)
	b.ReportAllocs()
	for b.Loop() {
		p.Die(1 << 40)
		r.Elected(0, p.Lead())
		led(r)
		r.Resigned(0)
	}
	r.Close()
}

func led(r *coordinator.Runtime[*group.Machine]) {
	for {
		if active, _ := r.Led(); len(active) > 0 {
			return
		}
	}
}

// BenchmarkHeartbeat is one member's.
func BenchmarkHeartbeat(b *testing.B) {
	var p memlog.Partition
	r := benchRuntime()
	defer r.Close()
	r.Elected(0, p.Lead())
	led(r)
	j := kmsg.NewPtrJoinGroupRequest()
	j.Version, j.Group, j.ProtocolType, j.SessionTimeoutMillis = 3, "g", "consumer", 10000
	j.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	joined := do[*kmsg.JoinGroupResponse](r, func(m *group.Machine, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
		m.Join(j, "c", "/h", from, now, out)
	})
	h := kmsg.NewPtrHeartbeatRequest()
	h.Group, h.MemberID, h.Generation = "g", joined.MemberID, 1
	b.ReportAllocs()
	for b.Loop() {
		do[*kmsg.HeartbeatResponse](r, func(m *group.Machine, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
			m.Heartbeat(h, from, now, out)
		})
	}
}

// BenchmarkCommit is of one offset.
func BenchmarkCommit(b *testing.B) {
	var p memlog.Partition
	r := benchRuntime()
	defer r.Close()
	r.Elected(0, p.Lead())
	led(r)
	b.ReportAllocs()
	for b.Loop() {
		commits(r, commitOf("g", "", -1, 1, 7))
	}
}

// BenchmarkCommitInALargeTopic commits in a topic of 1,000 partitions, to which a partition
// may have been added that has no offset yet.
func BenchmarkCommitInALargeTopic(b *testing.B) {
	const partitions = 1000
	id := wire.NewUUID()
	for _, c := range []struct{ offsets, added int }{{1, 0}, {1, 1}, {partitions, 0}, {partitions, 1}} {
		b.Run(fmt.Sprintf("%d offsets, %d added", c.offsets, c.added), func(b *testing.B) {
			var count atomic.Int32
			r := benchRuntime(func(conf *group.Config) {
				conf.StoresTopicIDs = func() bool { return true }
				conf.CountsPartitions = conf.StoresTopicIDs
				conf.Topic = func(string) (wire.UUID, int32) { return id, count.Load() }
			})
			defer r.Close()
			r.Elected(0, new(memlog.Partition).Lead())
			led(r)

			commit := func(offsets int) {
				c := commitOf("g", "", -1, offsets, 7)
				for i := range c.Offsets {
					c.Offsets[i].CheckedID = id
				}
				commits(r, c)
			}
			count.Store(partitions)
			commit(partitions)
			count.Add(int32(c.added))

			b.ReportAllocs()
			for b.Loop() {
				commit(c.offsets)
			}
		})
	}
}
