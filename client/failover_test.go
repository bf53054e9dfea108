package client

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOnlyAnIdempotentClientGetsShortTimeouts(t *testing.T) {
	const file = "bootstrap.servers=127.0.0.1:1\nrequest.timeout.ms=10000\nsocket.connection.setup.timeout.ms=5000\n"
	for _, c := range []struct {
		property string
		native   []kgo.Opt
		quick    bool
	}{
		{quick: true},
		{property: "enable.idempotence=true", quick: true},
		{property: "transactional.id=till", quick: true},
		{property: "enable.idempotence=false"},
		{property: "acks=1"},
		{property: "retries=0"},
		{property: "max.in.flight.requests.per.connection=6"},
		{native: []kgo.Opt{kgo.DisableIdempotentWrite()}},
		{native: []kgo.Opt{kgo.RequiredAcks(kgo.LeaderAck())}},
	} {
		props, err := ReadProperties(strings.NewReader(file + c.property))
		if err != nil {
			t.Fatal(err)
		}
		p, err := NewProducer(ProducerProperties(props), Native(c.native...), Logger(slog.New(slog.DiscardHandler)))
		if err != nil {
			t.Fatalf("creating a producer for %+v failed: %v", c, err)
		}
		for i, s := range p.senders {
			duration := func(option any) time.Duration { return s.batches.OptValue(option).(time.Duration) }
			idempotent := !s.batches.OptValue(kgo.DisableIdempotentWrite).(bool)
			want := 40 * time.Second
			if idempotent {
				want = 10 * time.Second
			}
			timeout := duration(kgo.ProduceRequestTimeout) + duration(kgo.RequestTimeoutOverhead)
			if idempotent != (c.quick && i == 0) || timeout != want {
				t.Errorf("%+v: sender %d has idempotence %t and a timeout of %v", c, i, idempotent, timeout)
			}
			if got := duration(kgo.RecordDeliveryTimeout); got != time.Duration(p.config.retries+1)*31*time.Second {
				t.Errorf("%+v: the delivery timeout is %v", c, got)
			}
		}
		if err := p.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

func TestFailedDialsDoNotUseUpTheRetriesAtOnce(t *testing.T) {
	const file = "bootstrap.servers=127.0.0.1:1\nsecurity.protocol=SSL\nrequest.timeout.ms=10000\nsocket.connection.setup.timeout.ms=5000\n"
	silent := kgo.Dialer(func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, &net.OpError{Op: "dial", Err: ctx.Err()}
	})
	for _, property := range []string{"", "retries=3", "acks=1"} {
		synctest.Test(t, func(t *testing.T) {
			props, err := ReadProperties(strings.NewReader(file + property))
			if err != nil {
				t.Fatal(err)
			}
			p, err := NewProducer(ProducerProperties(props), Native(silent), Logger(slog.New(slog.DiscardHandler)))
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close(t.Context())
			began := time.Now()
			err = p.Send(t.Context(), &Record{Topic: "orders"})
			if waited := time.Since(began); !errors.Is(err, kgo.ErrRecordTimeout) || waited < time.Minute || waited > 3*time.Minute {
				t.Errorf("Send with %q = %v after %v, want ErrRecordTimeout after one to three minutes", property, err, waited)
			}
		})
	}
}

func TestARejectedLoginIsNotRetriedUntilTheDeliveryTimeout(t *testing.T) {
	props := map[string]string{"bootstrap.servers": "127.0.0.1:1", "request.timeout.ms": "10000", "socket.connection.setup.timeout.ms": "5000"}
	for _, rejection := range []error{kerr.SaslAuthenticationFailed, &tls.CertificateVerificationError{Err: errors.New("unknown authority")}} {
		synctest.Test(t, func(t *testing.T) {
			reject := kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return nil, rejection })
			p, err := NewProducer(ProducerProperties(props), Native(reject))
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close(t.Context())
			began := time.Now()
			err = p.Send(t.Context(), &Record{Topic: "orders"})
			if waited := time.Since(began); !errors.Is(err, rejection) || waited > time.Second {
				t.Errorf("%v after %v, want %v at once", err, waited, rejection)
			}
		})
	}
}
