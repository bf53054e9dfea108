//go:build interop

package client

import (
	"sync/atomic"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/client"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

var quickFailover = client.ProducerProperties(map[string]string{
	"request.timeout.ms":                     "10000",
	"socket.connection.setup.timeout.ms":     "5000",
	"socket.connection.setup.timeout.max.ms": "5000",
})

func TestShortTimeoutsTurnIdempotenceOnIfTheBrokerHasIt(t *testing.T) {
	e := startEmbedded(t, 1)
	fixture.Check(t, e.producer(quickFailover).Send(e.ctx, record("new")))
	fixture.Check(t, e.producer(quickFailover, client.Native(kgo.MaxVersions(kversion.V0_10_2()))).Send(e.ctx, record("old")))
	if stored := e.stored(); stored[0].ProducerID < 0 || stored[1].ProducerID >= 0 {
		t.Errorf("the producer ids are %d and %d", stored[0].ProducerID, stored[1].ProducerID)
	}
}

func TestAFalseAlarmFailsNothingAndDuplicatesNothing(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, 1)
	var timeouts produceTimeouts
	p, n := e.frozenProducer(quickFailover, client.Native(kgo.WithHooks(&timeouts)))
	fixture.Check(t, p.SendAsync(e.ctx, record("slow"), nil))
	real.Until(t, time.Minute, "the request times out", timeouts.seen.Load)
	n.thaw()
	fixture.Check(t, p.Close(e.ctx))
	e.wantValues("first", "slow")
}

type produceTimeouts struct{ seen atomic.Bool }

func (p *produceTimeouts) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if key == kmsg.Produce.Int16() && err != nil {
		p.seen.Store(true)
	}
}

func TestAProducerAndAConsumerLeaveALeaderThatVanishes(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, 1, barnabastest.WithBrokers(3))
	n := newNetwork(t)
	p := e.producer(quickFailover, n.option())
	_, stream := e.join(n.option())
	fixture.Check(t, p.Send(e.ctx, record("before")))
	takeSome(t, stream, 1)

	leader := e.Leader("t", 0)
	n.freeze(e.Addrs()[leader])
	began := time.Now()
	fixture.Check(t, p.SendAsync(e.ctx, record("after"), nil))
	e.Kill(leader)
	fixture.Check(t, p.Close(e.ctx))
	acknowledged := time.Since(began)
	_, err := stream.Next(e.ctx)
	fixture.Check(t, err)
	t.Logf("acknowledged after %v, and received after %v", acknowledged, time.Since(began))
	e.Restart(leader)
	e.wantValues("before", "after")
}
