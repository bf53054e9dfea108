package redial

import (
	"context"
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

const timeout = 5 * time.Second

// machine never responds. While it is alive, it accepts connections.
type machine struct {
	t    *testing.T
	dead bool
	dial Func
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t}
	m.dial = Within(timeout, func(ctx context.Context, _, address string) (net.Conn, error) {
		if m.dead && address == "machine" {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		near, _ := net.Pipe()
		return near, nil
	})
	return m
}

func (m *machine) connect(address string) net.Conn {
	m.t.Helper()
	c, err := m.dial(m.t.Context(), "tcp", address)
	if err != nil {
		m.t.Fatal(err)
	}
	return c
}

func (m *machine) failsAfter(ctx context.Context, want time.Duration) {
	m.t.Helper()
	began := time.Now()
	_, err := m.dial(ctx, "tcp", "machine")
	if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != want {
		m.t.Errorf("%v after %v, want a timeout after %v", err, time.Since(began), want)
	}
	op, isOp := errors.AsType[*net.OpError](err)
	if ctx.Err() == nil && (!isOp || op.Op != "dial" || !op.Timeout()) {
		m.t.Errorf("franz-go would not take %v for a dial's timeout", err)
	}
}

// readTimesOut is false for a closed connection.
func readTimesOut(c net.Conn) bool {
	_ = c.SetReadDeadline(time.Now().Add(time.Second))
	_, err := c.Read(make([]byte, 1))
	return errors.Is(err, os.ErrDeadlineExceeded)
}

func TestADeadMachineIsWaitedForOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		busy, idle, elsewhere := m.connect("machine"), m.connect("machine"), m.connect("other")
		m.dead = true
		readTimesOut(busy)
		m.failsAfter(t.Context(), confirmTimeout)
		m.failsAfter(t.Context(), 0)
		if readTimesOut(idle) || !readTimesOut(elsewhere) {
			t.Error("exactly the connections to the dead machine should be closed")
		}
		<-time.After(timeout)
		m.failsAfter(t.Context(), timeout)
		m.dead = false
		<-time.After(timeout)
		m.connect("machine")
	})
}

func TestNeitherASlowResponseNorAnImpatientCallerClosesConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		busy, idle := m.connect("machine"), m.connect("machine")
		readTimesOut(busy)
		m.connect("machine")

		m.dead = true
		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		m.failsAfter(impatient, time.Second)
		m.dead = false
		m.connect("machine")
		if !readTimesOut(idle) {
			t.Error("a connection was closed")
		}
	})
}
