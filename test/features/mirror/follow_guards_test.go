//go:build interop && release

package mirror

import (
	"context"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFollowLeavesAClusterInUseAlone(t *testing.T) {
	t.Parallel()
	primary := fixture.Start(t, 1, fixture.With("mirror.cut.interval.ms=200"))
	standby := fixture.Start(t, 1)
	primary.Run("topics --create --topic t")
	primary.Produce("t", "k=1")
	standby.Run("mirror create --consistent --name primary --topics t --source " + primary.Bootstrap)
	standby.Await("get-offsets --topic t", "t:0:1")
	standby.Await("mirror failover --name primary", "went back to the cut")

	ctx, stop := context.WithCancel(t.Context())
	var producing sync.WaitGroup
	defer producing.Wait()
	defer stop()
	producer := primary.Client()
	primary.Send(producer, "t", 0, "k=2")
	producing.Go(func() {
		for ticks := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-ticks {
			if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
				t.Error(err)
			}
		}
	})
	follow := "mirror follow --truncate --without-cuts --name standby --topics t --source " + standby.Bootstrap
	primary.Fails(follow, "changed nothing", "producers are writing to this cluster (t)")
	stop()
	producing.Wait()
	fixture.Contains(t, primary.Run(follow), "are set aside (t: up to ", "this link is not")
	primary.Run(follow)
}

func TestAPausedConsistentLinkIsAProblem(t *testing.T) {
	t.Parallel()
	primary := fixture.Start(t, 1, fixture.With("mirror.cut.interval.ms=200"))
	standby := fixture.Start(t, 1)
	primary.Run("topics --create --topic t")
	standby.Run("mirror create --consistent --name t --topics t --source " + primary.Bootstrap)
	standby.Await("mirror status", "The recovery point is")
	standby.Run("mirror pause --name t")
	standby.Await("status", "mirror-recovery-point")
	standby.Exits(2, "mirror status", "the link is paused")
	standby.Run("mirror resume --name t")
	standby.AwaitGone("mirror status", "Problems")
}
