package loss

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/zookeeper"
)

func TestALossFromBeforeTheClockWasCheckedGetsTheRightTime(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	k, err := keeper.Open(keeper.Options{Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return k.Dial(ctx) }
	zk, err := zookeeper.New(zookeeper.Options{Connect: "embedded", Dial: dial})
	if err == nil {
		err = zk.Start(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	defer zk.Close()

	for partition, years := range []int{-50, 1} {
		finder := New(zk, 1, func(at time.Time) time.Time { return at.AddDate(years, 0, 0) }, log)
		other := New(zk, 2, rightClock, log)
		tp := wire.TopicPartition{Topic: "orders", Partition: int32(partition)}
		from := time.Now().UnixMilli()
		finder.Note(tp, wire.NewUUID(), 7, Cause{Reason: "a reboot"})
		to := time.Now().UnixMilli()
		saved := finder.Sync(t.Context())

		finder.stamp = rightClock
		if err := errors.Join(saved, finder.restamp(t.Context()), other.Sync(t.Context())); err != nil {
			t.Fatal(err)
		}
		if got, _ := other.Transactions().Latest(tp); got.Timestamp < from || got.Timestamp > to {
			t.Errorf("off by %d years: timestamp = %d, want %d to %d", years, got.Timestamp, from, to)
		}
	}
}
