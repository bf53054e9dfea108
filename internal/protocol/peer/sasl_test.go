package peer

import (
	"context"
	"encoding/binary"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

func TestAuthenticatedConnectionHasNoDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		defer client.Close()
		go func() {
			request := make([]byte, 1024)
			for _, r := range []kmsg.Response{&kmsg.SASLHandshakeResponse{}, &kmsg.SASLAuthenticateResponse{Version: 1}} {
				server.Read(request)
				body := r.AppendTo(request[8:12]) // after the correlation id
				server.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
			}
			server.Read(request)
		}()
		pipe := Plaintext{Connect: func(context.Context, string, string) (net.Conn, error) { return client, nil }}
		nc, err := SASL{Dialer: pipe, Mechanism: plain.Auth{User: "u", Pass: "p"}.AsMechanism()}.Dial(t.Context(), "pipe")
		if err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Hour)
		if _, err := nc.Write([]byte{0}); err != nil {
			t.Error(err)
		}
	})
}

func TestAuthenticationUsesAVersionThatTheBrokerServes(t *testing.T) {
	for served, want := range map[int16]int16{0: 0, 1: 1, 2: 1} {
		client, server := net.Pipe()
		sent := make(chan int16, 1)
		go func() {
			defer server.Close()
			apis := []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(kmsg.SASLAuthenticate), MaxVersion: served}}
			request := make([]byte, 1024)
			for _, r := range []kmsg.Response{
				&kmsg.ApiVersionsResponse{ApiKeys: apis}, &kmsg.SASLHandshakeResponse{}, &kmsg.SASLAuthenticateResponse{Version: want},
			} {
				server.Read(request)
				body := r.AppendTo(request[8:12]) // after the correlation id
				server.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
			}
			sent <- int16(binary.BigEndian.Uint16(request[6:]))
			server.Read(request)
		}()
		pipe := Plaintext{Connect: func(context.Context, string, string) (net.Conn, error) { return client, nil }}
		dialer := SASL{Dialer: pipe, Mechanism: plain.Auth{User: "u", Pass: "p"}.AsMechanism(), Negotiate: true}
		_, err := dialer.Dial(t.Context(), "pipe")
		client.Close()
		got := <-sent
		if err != nil || got != want {
			t.Errorf("a broker that serves up to version %d got version %d: %v", served, got, err)
		}
	}
}
