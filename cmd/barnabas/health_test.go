package main

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http/httptest"
	"os"
	"testing"

	"barnabas/internal/config"
)

func TestProbeNeedsAResponse(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	defer server.Close()
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	l := config.Listener{Protocol: config.SSL, Host: "127.0.0.1", Port: server.Listener.Addr().(*net.TCPAddr).Port}
	if err := probe(l); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a port that is only bound: %v", err)
	}
	server.StartTLS()
	if err := probe(l); err != nil {
		t.Errorf("a listener with mutual TLS: %v", err)
	}
}
