//go:build interop

package client

import (
	"context"
	"testing"
	"time"

	"barnabas/client"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
)

func (e *embedded) wantCommitted(want int64) {
	e.t.Helper()
	if got := e.committed("t", 0); got != want {
		e.t.Errorf("the committed offset is %d, want %d", got, want)
	}
}

func (e *embedded) wantNext(s *client.Stream, offset int64) {
	e.t.Helper()
	m, err := s.Next(within(e.t, time.Minute))
	if err != nil || m.Offset != offset {
		e.t.Fatalf("Next returned offset %d and %v, want %d", m.Offset, err, offset)
	}
}

func TestNothingIsYieldedOnceTheContextHasEnded(t *testing.T) {
	e := startEmbedded(t, 1)
	e.fill("t", 500)
	c, stream := e.join()
	ctx, cancel := context.WithCancel(e.ctx)
	defer cancel()
	for m := range stream.All(ctx) {
		if m.Offset == 9 {
			cancel()
		}
	}
	c.Close()
	e.wantCommitted(10)
}

func TestTheCurrentNameTurnsAutoCommitOff(t *testing.T) {
	e := startEmbedded(t, 1)
	e.fill("t", 1)
	c, stream := e.join(client.ConsumerProperties(map[string]string{"enable.auto.commit": "false"}))
	takeSome(t, stream, 1)
	c.Close()
	e.wantCommitted(-1)
}

func TestTheResetOfAnOffsetOutOfRangeIsCommitted(t *testing.T) {
	e := startEmbedded(t, 1)
	e.fill("t", 20)
	e.deleteBefore("t", 10)
	path := znode.ConsumerOffsetPath("g", "t", 0)
	fixture.Check(t, e.zk.EnsurePaths(e.ctx, path))
	for _, from := range []int64{3, 99} {
		for reset, want := range map[client.Reset]int64{client.Smallest: 10, client.Largest: 20, client.FailReset: from} {
			_, err := e.zk.Set(e.ctx, path, znode.EncodeConsumerOffset(from), zookeeper.AnyVersion)
			fixture.Check(t, err)
			c, stream := e.join(client.OffsetReset(reset))
			if reset == client.FailReset {
				_, err := stream.Next(e.ctx)
				wantError(t, err, kerr.OffsetOutOfRange)
			}
			real.Until(t, time.Minute, "the position is committed", func() bool { return c.Commit(e.ctx) == nil && e.committed("t", 0) == want })
			c.Close()
		}
	}
}

func TestAReaderThatRetentionOvertakesResumesAtTheOldestRecord(t *testing.T) {
	e := startEmbedded(t, 1)
	n := newNetwork(t)
	_, stream := e.join(client.OffsetReset(client.Largest), client.Fetches(1, 10*time.Millisecond), n.option())
	e.fill("t", 1)
	e.wantNext(stream, 0)
	n.freeze(e.Addrs()...)
	for range 5 {
		e.fill("t", 1)
	}
	e.deleteBefore("t", 4)
	n.thaw()
	m, err := stream.Next(e.ctx)
	if m.Offset == 1 { // it was fetched before the deletion
		m, err = stream.Next(e.ctx)
	}
	if err != nil || m.Offset != 4 {
		t.Errorf("Next returned offset %d and %v, want 4", m.Offset, err)
	}
}

func TestProcessKeepsTheRecordOfAHandlerThatFailsOrPanics(t *testing.T) {
	e := startEmbedded(t, 1)
	e.fill("t", 5)
	c, stream := e.join()
	wantError(t, stream.Process(e.ctx, func(ctx context.Context, m client.Message) error {
		if m.Offset < 2 {
			return nil
		}
		fixture.Check(t, c.Commit(ctx))
		return errHandler
	}), errHandler)
	e.wantCommitted(2)
	func() {
		defer func() { _ = recover() }()
		_ = stream.Process(e.ctx, func(context.Context, client.Message) error { panic("bug") })
	}()
	e.wantNext(stream, 2)
}

func TestARebalanceLeavesAnUnfinishedRecordToTheNextOwner(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, 1)
	e.fill("t", 5)
	commits := make(chan func(context.Context) error, 1)
	slow, stream := e.join(client.ConsumerID("b"), client.OnRebalance(client.Listener{
		BeforeRelease: func(_ map[string][]int32, commit func(context.Context) error) { commits <- commit },
	}))
	ctx, cancel := context.WithCancel(e.ctx)
	defer cancel()
	wantError(t, stream.Process(ctx, func(context.Context, client.Message) error {
		// This handler outlasts the rebalance.
		next, taken := e.join(client.ConsumerID("a"))
		e.wantNext(taken, 0)
		takeSome(t, taken, 4)
		cancel()
		return next.Commit(e.ctx)
	}), context.Canceled)
	lateCommit := <-commits
	wantError(t, lateCommit(e.ctx), client.ErrNotOwner)
	slow.Close()
	e.wantCommitted(5)
}

func TestCloseCommitsTheRecordOfAHandlerThatFinishes(t *testing.T) {
	e := startEmbedded(t, 1)
	e.fill("t", 5)
	c, stream := e.join()
	wantError(t, stream.Process(e.ctx, func(ctx context.Context, _ client.Message) error {
		go c.Close()
		_, err := stream.Next(ctx) // returns when Close has begun
		wantError(t, err, client.ErrClosed)
		return nil
	}), client.ErrClosed)
	c.Close()
	e.wantCommitted(1)
}

func TestAMemberThatIsCutOffNeitherDeliversNorCommits(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, 1)
	e.fill("t", 100)
	n := newNetwork(t)
	c, stream := e.join(client.ZooKeeper(n.relayOf(e.ZooKeeper())), client.SessionTimeout(4*time.Second))
	takeSome(t, stream, 10)
	n.freeze(e.ZooKeeper())
	e.awaitExpiry(c)
	_, err := stream.Next(within(t, 50*time.Millisecond))
	wantError(t, err, context.DeadlineExceeded)
	wantError(t, c.Commit(e.ctx), client.ErrNotOwner)
	n.thaw()
	e.wantNext(stream, 0)
}

func TestCommitReturnsOnAConsumerThatNeverStarted(t *testing.T) {
	e := startEmbedded(t, 1)
	c, err := client.NewConsumer(e.ctx, client.ZooKeeper(e.ZooKeeper()), client.Group("g"))
	fixture.Check(t, err)
	fixture.Check(t, c.Commit(e.ctx))
	c.Close()
	wantError(t, c.Commit(e.ctx), client.ErrClosed)
}

func TestCommitReportsLostOffsetsUnlessTheGroupHasCaughtUp(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]error{"behind": client.ErrNotOwner, "caught up": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := startEmbedded(t, 1)
			e.fill("t", 2)
			n := newNetwork(t)
			c, stream := e.join(client.ZooKeeper(n.relayOf(e.ZooKeeper())), client.SessionTimeout(8*time.Second))
			takeSome(t, stream, 2)
			n.freeze(e.ZooKeeper())
			e.awaitExpiry(c)
			n.thaw()
			e.wantNext(stream, 0)
			if want == nil {
				e.wantNext(stream, 1)
			}
			wantError(t, c.Commit(e.ctx), want)
			fixture.Check(t, c.Commit(e.ctx))
		})
	}
}
