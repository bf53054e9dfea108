package clientconn

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func taking(d time.Duration, slow kmsg.Key) func(kmsg.Key) time.Duration {
	return func(key kmsg.Key) time.Duration {
		if key == slow {
			return d
		}
		return 0
	}
}

var patient = kgo.RequestTimeoutOverhead(10 * time.Minute)

func TestASlowBrokerIsNotSilent(t *testing.T) {
	for name, c := range map[string]struct {
		props   map[string]string
		request kmsg.Key
		prepare func(*fakeBroker)
	}{
		"a long JoinGroup": {request: kmsg.JoinGroup, prepare: func(b *fakeBroker) { b.onRequest = taking(5*time.Minute, kmsg.JoinGroup) }},
		"a long fetch":     {request: kmsg.Fetch, prepare: func(b *fakeBroker) { b.onRequest = taking(time.Minute, kmsg.Fetch) }},
		"a pause and a long round trip": {request: kmsg.ListGroups, prepare: func(b *fakeBroker) {
			b.roundTrip = time.Second
			b.pause(8 * time.Second)
		}},
		"a pause that begins with a ping": {request: kmsg.ListGroups, prepare: func(b *fakeBroker) {
			b.onRequest = taking(time.Minute, kmsg.ListGroups)
			time.AfterFunc(pingAfter, func() { b.pause(8 * time.Second) })
		}},
		"a pause within the user's timeout": {map[string]string{requestTimeoutKey: "60000"}, kmsg.ListGroups, func(b *fakeBroker) { b.pause(55 * time.Second) }},
		"a Kafka that closes the connection of a ping": {request: kmsg.ListGroups, prepare: func(b *fakeBroker) {
			b.onRequest = func(key kmsg.Key) time.Duration {
				if b.connections.Load() > 1 {
					return -1
				}
				return taking(time.Minute, kmsg.ListGroups)(key)
			}
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newFakeCluster(t, 2)
			k := cluster.open(c.props, patient)
			c.prepare(cluster.brokers[0])
			if _, err := k.Broker(0).Request(t.Context(), c.request.Request()); err != nil || cluster.silent.Load() != nil {
				t.Errorf("%s: error = %v and silent = %v, want neither", name, err, cluster.silent.Load())
			}
		})
	}
}

func TestASilentBrokerFailsLikeACrashedOneUntilItResponds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 2)
		k := c.open(nil, patient)
		ask := func() (time.Duration, error) {
			began := time.Now()
			_, err := k.Broker(0).Request(t.Context(), NewBrokersRequest())
			return time.Since(began), err
		}
		if _, err := ask(); err != nil {
			t.Fatal(err)
		}

		c.brokers[0].pause(40 * time.Second)
		for _, limit := range []time.Duration{pingAfter + checkInterval + silenceLimit, 0} {
			took, err := ask()
			if silent, ok := errors.AsType[*SilentError](err); !ok || silent.Broker() != "broker 0 at b:1" || took > limit {
				t.Errorf("error = %v after %v, want the silence of broker 0 within %v", err, took, limit)
			}
		}

		pacing.Sleep(t.Context(), 30*time.Second)
		if _, err := ask(); err != nil {
			t.Errorf("error after the pause = %v, want none", err)
		}
	})
}

func TestClientsShareThePingsAndLeaveNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 2)
		b := c.brokers[0]
		var clients []*kgo.Client
		for range 20 {
			clients = append(clients, c.open(nil, patient))
		}
		askAll := func(key kmsg.Key) {
			var asked sync.WaitGroup
			for _, k := range clients {
				asked.Go(func() {
					if _, err := k.Broker(0).Request(t.Context(), key.Request()); err != nil {
						t.Error(err)
					}
				})
			}
			asked.Wait()
		}

		b.onRequest = taking(10*time.Second, kmsg.ListGroups)
		askAll(kmsg.DescribeACLs)
		pacing.Sleep(t.Context(), 15*time.Second)
		if got := b.connections.Load(); got != 20 {
			t.Errorf("connections after quick requests and an idle time = %d, want 20", got)
		}
		askAll(kmsg.ListGroups)
		if pings := b.connections.Load() - 20; pings < 1 || pings > 10 {
			t.Errorf("pings in ten seconds = %d, want 1 to 10", pings)
		}

		b.pause(time.Hour)
		if _, err := clients[0].Broker(0).Request(t.Context(), NewBrokersRequest()); err == nil {
			t.Error("a frozen broker has responded")
		}
		for _, k := range clients {
			k.Close()
		}
		pacing.Sleep(t.Context(), forgetAfter+2*silenceLimit)
		c.watch.mu.Lock()
		defer c.watch.mu.Unlock()
		if got := len(c.watch.mu.brokers); got != 0 {
			t.Errorf("brokers that are remembered = %d, want 0", got)
		}
	})
}
