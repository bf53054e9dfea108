package zookeeper

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/zk/jute"
)

func TestSilentAddressesDoNotCostTheSession(t *testing.T) {
	const session = 8 * time.Second
	for _, connect := range []string{"127.0.0.1,127.0.0.2,127.0.0.3", "ensemble.test"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(t)
			c := f.client(connect, func(o *Options) {
				o.SessionTimeout = session
				o.Resolve = func(context.Context, string) ([]string, error) {
					return []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"}, nil
				}
				o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
					switch addr {
					case "127.0.0.1:2181": // drops packets
						<-ctx.Done()
						return nil, ctx.Err()
					case "127.0.0.2:2181": // accepts and never responds
						nc, _ := net.Pipe()
						return nc, nil
					}
					return f.dial(ctx, addr)
				}
			})
			go c.Start(t.Context())
			for range 5 {
				lost := time.Now()
				p := f.accept()
				if took := time.Since(lost); took >= session {
					t.Errorf("%s: reconnected after %v, want less than %v", connect, took, session)
				}
				p.frame()
				p.send(&jute.ConnectResponse{Timeout: int32(session.Milliseconds()), SessionID: 7})
				synctest.Wait()
				p.nc.Close()
			}
		})
	}
}

type trivialSASL struct{}

func (trivialSASL) Challenge([]byte) (bool, []byte, error) { return true, nil, nil }

func TestLaterSASLFailuresAreRetriedUntilTheSessionTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var kdcDown atomic.Bool
		f := newFake(t)
		c := f.client("x:1", func(o *Options) {
			o.SASL = func(context.Context, string, string) (SASLSession, []byte, error) {
				if kdcDown.Load() {
					return nil, nil, errors.New("no KDC")
				}
				return trivialSASL{}, nil, nil
			}
		})
		exchange := func(code jute.Error) *peer {
			p, _ := f.welcome()
			p.send(&jute.ReplyHeader{Xid: p.request(jute.OpSASL), Err: code}, &jute.SASLToken{Token: []byte("t")})
			if synctest.Wait(); c.Connected() != (code == jute.OK) {
				t.Fatalf("connected = %t after the SASL reply %v, want true only after OK", c.Connected(), code)
			}
			return p
		}
		go c.Start(t.Context())
		exchange(jute.OK).nc.Close()
		exchange(jute.ErrAuthFailed)
		p := exchange(jute.OK)
		kdcDown.Store(true)
		p.nc.Close()
		synctest.Wait()
		began := time.Now()
		if err := c.WaitConnected(t.Context()); !errors.Is(err, jute.ErrSessionExpired) || time.Since(began) < c.SessionTimeout() {
			t.Fatalf("WaitConnected = %v after %v, want ErrSessionExpired no sooner than the session timeout", err, time.Since(began))
		}
		kdcDown.Store(false)
		go c.Renew(t.Context())
		exchange(jute.OK)
	})
}
