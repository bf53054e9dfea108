package client

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"testing"
	"time"
)

func TestZooKeeperTLSEncryptsUnlessItsFunctionIsNil(t *testing.T) {
	forHost := func(host string) *tls.Config {
		if host != "127.0.0.1" {
			t.Errorf("host of the TLS config = %q, want 127.0.0.1", host)
		}
		return &tls.Config{ServerName: host}
	}
	const tlsHandshake, frameLength = 0x16, 0
	for want, option := range map[byte]ConsumerOption{tlsHandshake: ZooKeeperTLS(forHost), frameLength: ZooKeeperTLS(nil)} {
		if got := firstByteToZooKeeper(t, option); got != want {
			t.Errorf("the connection begins with %#x, want %#x", got, want)
		}
	}
}

func firstByteToZooKeeper(t *testing.T, option ConsumerOption) byte {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var connecting sync.WaitGroup
	defer connecting.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	connecting.Go(func() {
		defer listener.Close()
		// The listener never responds, so this fails.
		_, _ = NewConsumer(ctx, ZooKeeper(listener.Addr().String()), Group("g"), SessionTimeout(time.Minute), option)
	})
	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var first [1]byte
	if _, err := io.ReadFull(conn, first[:]); err != nil {
		t.Fatal(err)
	}
	return first[0]
}
