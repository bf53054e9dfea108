package clientconn

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAShortRequestTimeoutAppliesOnlyToConsumers(t *testing.T) {
	for _, c := range []struct {
		value           string
		admin, consumer time.Duration
	}{
		{"", 10 * time.Second, 10 * time.Second},
		{"1", 10 * time.Second, minOverhead},
		{"10000", 10 * time.Second, 5 * time.Second},
		{"60000", time.Minute, 30 * time.Second},
		{"2147483647", maxOverhead, maxOverhead / 2},
	} {
		props := map[string]string{requestTimeoutKey: c.value}
		overhead := func(more ...kgo.Opt) any {
			k, err := Open(Config{Servers: "127.0.0.1:1", Properties: props}, more...)
			if err != nil {
				t.Fatal(err)
			}
			defer k.Close()
			return k.OptValue(kgo.RequestTimeoutOverhead)
		}
		if admin, consumer := overhead(), overhead(ConsumerTimeouts(props)...); admin != c.admin || consumer != c.consumer {
			t.Errorf("%+v: timeout overheads of admin and consumer = %v and %v, want %v and %v", c, admin, consumer, c.admin, c.consumer)
		}
	}
}

func TestAnInvalidTimeoutIsNamed(t *testing.T) {
	_, err := New(Config{Servers: "127.0.0.1:1", Properties: map[string]string{setupTimeoutKey: "5s"}})
	if err == nil || !strings.Contains(err.Error(), setupTimeoutKey) {
		t.Errorf("invalid timeout: error = %v, want one that names %s", err, setupTimeoutKey)
	}
}

func TestAMemberRetriesThroughABriefNetworkFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		props := map[string]string{requestTimeoutKey: "10000", setupTimeoutKey: "5000"}
		silent := func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, &net.OpError{Op: "dial", Err: ctx.Err()}
		}
		k, err := Open(Config{Servers: "127.0.0.1:1", Properties: props, Dial: silent}, MemberRetries())
		if err != nil {
			t.Fatal(err)
		}
		defer k.Close()
		began := time.Now()
		_, err = k.SeedBrokers()[0].RetriableRequest(t.Context(), kmsg.NewPtrHeartbeatRequest())
		if waited := time.Since(began); err == nil || !strings.Contains(err.Error(), "unable to dial") || waited < 20*time.Second || waited > 30*time.Second {
			t.Errorf("request error = %v after %v, want a failed dial after about 25s", err, waited)
		}
	})
}
