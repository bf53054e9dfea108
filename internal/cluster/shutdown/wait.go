package shutdown

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/cluster/voters"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// pollInterval spans two of the quorum's heartbeats.
	pollInterval = 250 * time.Millisecond
	// unreachableAfter outlasts an election, since the node that is down may have led the quorum.
	unreachableAfter = 10 * time.Second
	logInterval      = 30 * time.Second
)

// Options are the arguments of [Wait].
type Options struct {
	BrokerID   int32
	ZooKeeper  *zookeeper.Client
	Voters     *voters.Service // nil with an ensemble
	Partitions func() []Partition
	Logger     *slog.Logger
}

// Wait returns nil once the cluster can do without this broker. It returns an error if ctx
// ends first, or ZooKeeper is unreachable. Either way the broker must then stop.
func Wait(ctx context.Context, o Options) error {
	w := waiter{Options: o}
	lastRead := time.Now()
	nextLog := lastRead.Add(time.Second)
	for {
		reading, cancel := context.WithDeadline(ctx, lastRead.Add(unreachableAfter))
		s, err := w.read(reading)
		cancel()
		if err == nil {
			lastRead, err = time.Now(), s.obstacle()
		}
		if err == nil || time.Since(lastRead) >= unreachableAfter {
			return err
		}
		if time.Now().After(nextLog) {
			o.Logger.Warn("delaying shutdown for up to controlled.shutdown.wait.ms", "reason", err)
			nextLog = time.Now().Add(logInterval)
		}
		if !pacing.Sleep(ctx, pollInterval) {
			return err
		}
	}
}

type waiter struct {
	Options
	previous *voters.Summary // of the last read
}

func (w *waiter) read(ctx context.Context) (s state, err error) {
	s.self = w.BrokerID
	if err = w.ZooKeeper.Barrier(ctx); err != nil {
		return s, err
	}
	// A broker's two znodes vanish together. In this order it cannot seem registered but not stopping.
	if s.stopping, err = w.enqueue(ctx); err != nil {
		return s, err
	}
	if s.registered, err = w.brokersIn(ctx, znode.BrokerIDs); err != nil {
		return s, err
	}
	s.partitions = w.Partitions()
	s.voters, s.responding, err = w.readVoters(ctx)
	return s, err
}

// enqueue returns the brokers that want to stop, after adding this one if it is missing.
func (w *waiter) enqueue(ctx context.Context) ([]int32, error) {
	for {
		ids, err := w.brokersIn(ctx, znode.Stopping)
		if err != nil || slices.Contains(ids, w.BrokerID) {
			return ids, err
		}
		_, _, err = w.ZooKeeper.CreateRecursive(ctx, znode.StoppingPath(w.BrokerID), nil, zookeeper.Ephemeral)
		if err != nil {
			return nil, err
		}
	}
}

// brokersIn returns the ids that name the children of a znode, oldest first.
func (w *waiter) brokersIn(ctx context.Context, parent string) ([]int32, error) {
	names, _, err := w.ZooKeeper.Children(ctx, parent)
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return nil, err
	}
	created := map[int32]int64{}
	for _, name := range names {
		stat, exists, err := w.ZooKeeper.Exists(ctx, parent+"/"+name)
		if err != nil {
			return nil, err
		}
		if id, err := strconv.ParseInt(name, 10, 32); err == nil && exists {
			created[int32(id)] = stat.Czxid
		}
	}
	return slices.SortedFunc(maps.Keys(created), func(a, b int32) int { return cmp.Compare(created[a], created[b]) }), nil
}

// readVoters returns the voters, and those from which the leader has heard since the last call.
// Member.Up alone would include one that stopped a few seconds ago.
func (w *waiter) readVoters(ctx context.Context) (all, responding []int32, err error) {
	if w.Voters == nil || w.Voters.Local() == nil || w.Voters.Standalone() {
		return nil, nil, nil
	}
	summary, err := voters.Summarize(w.Voters.Respond(ctx, voters.DescribeRequest()).(*kmsg.DescribeQuorumResponse))
	if err != nil {
		return nil, nil, err
	}
	for _, m := range summary.Members {
		if m.Role == voters.Observer {
			continue
		}
		all = append(all, m.ID)
		older := func(old voters.Member) bool { return old.DirectoryID == m.DirectoryID && old.LastFetch < m.LastFetch }
		if m.Up && w.previous != nil && slices.ContainsFunc(w.previous.Members, older) {
			responding = append(responding, m.ID)
		}
	}
	w.previous = summary
	return all, responding, nil
}
