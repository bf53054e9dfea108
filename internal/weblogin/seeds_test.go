package weblogin

import (
	"net"
	"sync/atomic"
	"testing"

	"barnabas/barnabastest"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAHedgedLoginPassesASilentServerAndAvoidsItAfterwards(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	var accepted atomic.Int32
	go func() {
		for {
			conn, err := silent.Accept()
			if err != nil {
				return
			}
			accepted.Add(1)
			defer conn.Close()
		}
	}()

	l := NewHedgedLogin([]kgo.Opt{kgo.SeedBrokers(silent.Addr().String(), "127.0.0.1:1", barnabastest.Start(t).Addrs()[0])})
	l.seeds.first = 0
	if err := l.Verify(t.Context(), 0); err != nil {
		t.Fatalf("Verify = %v, want nil", err)
	}
	if l.seeds.first != 2 || accepted.Load() != 1 {
		t.Errorf("the next check begins at server %d, after %d connections to the silent one; want 2 and 1", l.seeds.first, accepted.Load())
	}
}
