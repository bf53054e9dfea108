package server

import (
	"errors"
	"net"
	"testing"
)

func TestConnectionsOfOneAddressAreLimited(t *testing.T) {
	q := newConnLimit(Limits{MaxPerIP: 2, MaxPerIPOf: map[string]int{"10.0.0.9": 0}})
	l := &Listener{Name: "PLAINTEXT"}
	enter := func(host string) error { return q.enter(l, host, nil, nil) }
	for _, host := range []string{"10.0.0.1", "10.0.0.1", "10.0.0.2"} {
		if err := enter(host); err != nil {
			t.Fatalf("connection from %s within the limit: error = %v, want none", host, err)
		}
	}
	if err := enter("10.0.0.1"); !errors.Is(err, errTooManyFromAddress) {
		t.Fatalf("third connection: %v", err)
	}
	if err := enter("10.0.0.9"); !errors.Is(err, errTooManyFromAddress) {
		t.Fatalf("address with an override of 0: %v", err)
	}
	q.leave(l, "10.0.0.1")
	if err := enter("10.0.0.1"); err != nil {
		t.Fatal(err)
	}
}

func TestZeroLimitAdmitsOnlyOverrides(t *testing.T) {
	l := Limits{MaxPerIPOf: map[string]int{"10.0.0.1": 1}}
	l.fill()
	q := newConnLimit(l)
	for host, want := range map[string]error{"10.0.0.1": nil, "10.0.0.2": errTooManyFromAddress} {
		if err := q.enter(&Listener{}, host, nil, nil); !errors.Is(err, want) {
			t.Errorf("connection from %s: error = %v, want %v", host, err, want)
		}
	}
}

func TestConnectionsBeyondTheBrokersLimitWaitForAPlace(t *testing.T) {
	q := newConnLimit(Limits{MaxConnections: 1, MaxPerIP: 10})
	l, between := &Listener{Name: "A"}, &Listener{Name: "B", InterBroker: true}
	if err := q.enter(l, "h", nil, nil); err != nil {
		t.Fatal(err)
	}
	evict := false
	if err := q.enter(between, "h", nil, func() { evict = true }); err != nil || !evict {
		t.Fatalf("a broker's connection: %v, made room: %v", err, evict)
	}
	got := make(chan error)
	go func() { got <- q.enter(l, "h", nil, nil) }()
	q.leave(between, "h")
	q.leave(l, "h")
	if err := <-got; err != nil {
		t.Fatal(err)
	}
	stop := make(chan struct{})
	close(stop)
	if err := q.enter(l, "h", stop, nil); !errors.Is(err, net.ErrClosed) {
		t.Fatalf("connection beyond the limit during shutdown: error = %v, want ErrClosed", err)
	}
}
