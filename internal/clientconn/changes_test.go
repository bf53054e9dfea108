package clientconn

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAChangeIsSentOnceAndOtherRequestsAreRetried(t *testing.T) {
	// Each fault strikes the controller as it gets the request. Its successor would take a repetition.
	faults := map[string]func(c *fakeCluster, k *kgo.Client) time.Duration{
		"a crash": func(*fakeCluster, *kgo.Client) time.Duration { return -1 },
		"a freeze": func(c *fakeCluster, _ *kgo.Client) time.Duration {
			c.brokers[0].pause(time.Hour)
			return 0
		},
		"a timeout": func(*fakeCluster, *kgo.Client) time.Duration { return time.Hour },
		"franz-go's own close": func(c *fakeCluster, k *kgo.Client) time.Duration {
			go Ask(c.t.Context(), k, func(ctx context.Context) (kmsg.Response, error) { return k.Request(ctx, NewBrokersRequest()) })
			return time.Hour
		},
	}
	for name, fault := range faults {
		for key, isChange := range map[kmsg.Key]bool{kmsg.CreateTopics: true, kmsg.AlterUserSCRAMCredentials: true, kmsg.ListPartitionReassignments: false} {
			synctest.Test(t, func(t *testing.T) {
				c := newFakeCluster(t, 2)
				k := c.open(nil, kgo.RetryTimeout(time.Hour), kgo.AlwaysRetryEOF())
				var received atomic.Int32
				for _, b := range c.brokers {
					b.onRequest = func(got kmsg.Key) time.Duration {
						if got != key || received.Add(1) > 1 {
							return 0
						}
						c.firstListed.Store(1)
						return fault(c, k)
					}
				}

				var err error
				send := func() { _, err = k.Request(t.Context(), key.Request()) }
				hasLost := Attempt(k, send)
				_, isUnknown := errors.AsType[*UnknownResultError](err)
				if isChange && (received.Load() != 1 || !isUnknown || !hasLost || c.lost.Load() == nil) {
					t.Errorf("%s during %s: received %d times with the error %v, want once with an unknown result", name, key.Name(), received.Load(), err)
				}
				if !isChange && (err != nil || hasLost) {
					t.Errorf("%s during %s: error = %v, want a successful retry", name, key.Name(), err)
				}
				if hasLost := Attempt(k, send); err != nil || hasLost {
					t.Errorf("%s during %s: the next attempt's error = %v, want none", name, key.Name(), err)
				}
			})
		}
	}
}

func TestAChangeBehindAnotherRequestIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 2)
		k := c.open(nil)
		c.brokers[0].onRequest = taking(time.Hour, kmsg.ListGroups)
		go k.Broker(0).Request(t.Context(), kmsg.NewPtrListGroupsRequest())
		synctest.Wait()

		_, err := k.Broker(0).RetriableRequest(t.Context(), kmsg.NewPtrCreateACLsRequest())
		if _, isUnknown := errors.AsType[*UnknownResultError](err); !isUnknown {
			t.Errorf("error = %v, want an unknown result", err)
		}
	})
}

func TestASlowChangeSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 1)
		c.brokers[0].onRequest = taking(25*time.Second, kmsg.CreateACLs)
		if _, err := c.open(nil).Request(t.Context(), kmsg.NewPtrCreateACLsRequest()); err != nil {
			t.Errorf("error = %v, want none", err)
		}
	})
}

func TestAChangeIsNotLostOnAConnectionThatTheBrokerHadClosed(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	accepted := make(chan net.Conn, 2)
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			accepted <- conn
			go (&fakeBroker{}).serve(t.Context(), conn)
		}
	}()

	k, err := Open(Config{Servers: listener.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	for i := range 2 {
		if _, err := k.SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrCreateACLsRequest()); err != nil {
			t.Fatalf("error of change %d = %v, want none", i+1, err)
		}
		(<-accepted).Close()
	}
}
