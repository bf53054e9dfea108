package clientconn

import (
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// dialInMemory behaves as the host's name says.
func dialInMemory(ctx context.Context, _, address string) (net.Conn, error) {
	near, far := net.Pipe()
	switch address {
	case "live:1":
		go (&fakeBroker{}).serve(context.Background(), far)
	case "frozen:1":
		go io.Copy(io.Discard, far)
	case "off:1":
		<-ctx.Done()
		return nil, ctx.Err()
	default:
		return nil, syscall.ECONNREFUSED
	}
	return near, nil
}

func TestBootstrapServersThatAreDownAreDroppedUnlessAllAre(t *testing.T) {
	for _, tc := range []struct {
		servers string
		kept    int
		wait    time.Duration
	}{
		{"live:1,stopped:1", 1, 0},
		{"frozen:1,live:1,off:1,stopped:1", 1, seedTimeout},
		{"frozen:1,stopped:1", 2, seedTimeout},
		{"frozen:1", 1, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			addresses := strings.Split(tc.servers, ",")
			k, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.Dialer(dialInMemory), kgo.DisableClientMetrics())
			if err != nil {
				t.Fatal(err)
			}
			defer k.Close()
			began := time.Now()
			if err := DropDownSeeds(t.Context(), k); err != nil {
				t.Fatal(err)
			}
			if kept := len(k.SeedBrokers()); kept != tc.kept || time.Since(began) != tc.wait {
				t.Errorf("%s: kept %d after %v, want %d after %v", tc.servers, kept, time.Since(began), tc.kept, tc.wait)
			}
		})
	}
}

func TestAReadIsRepeatedOnlyWhileItHangs(t *testing.T) {
	for hung := range int32(maxAsked) {
		synctest.Test(t, func(t *testing.T) {
			k := newFakeCluster(t, 1).open(nil)
			var reads atomic.Int32
			start := time.Now()
			served, err := Ask(t.Context(), k, func(ctx context.Context) (int32, error) {
				number := reads.Add(1)
				if number <= hung {
					<-ctx.Done()
				}
				return number, ctx.Err()
			})
			if err != nil || served != hung+1 || time.Since(start) != time.Duration(hung)*askNextAfter {
				t.Errorf("with %d hung brokers: read %d returned %v after %v", hung, served, err, time.Since(start))
			}
		})
	}
}

func TestACostlyReadGoesToAnotherBrokerOnlyIfItsOwnHangs(t *testing.T) {
	for hangs, wantReads := range map[bool]int32{false: 1, true: 2} {
		synctest.Test(t, func(t *testing.T) {
			c := newFakeCluster(t, 2)
			var reads atomic.Int32
			for _, b := range c.brokers {
				b.onRequest = func(key kmsg.Key) time.Duration {
					if key != kmsg.DescribeACLs || reads.Add(1) > 1 {
						return 0
					}
					if hangs {
						b.pause(time.Hour)
					}
					return 5 * time.Second
				}
			}

			broker, _, err := FindResponder(t.Context(), c.open(nil), NewBrokersRequest())
			if err == nil {
				_, err = broker.Request(t.Context(), kmsg.NewPtrDescribeACLsRequest())
			}
			if err != nil || reads.Load() != wantReads {
				t.Errorf("with hanging = %t: %d reads and error %v, want %d and none", hangs, reads.Load(), err, wantReads)
			}
		})
	}
}
