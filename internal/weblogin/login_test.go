package weblogin

import (
	"net"
	"testing"

	"barnabas/barnabastest"
	"barnabas/internal/clientconn"
)

func TestALoginPassesASilentAndAStoppedServer(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()

	// A client begins with a random server.
	servers := silent.Addr().String() + ",127.0.0.1:1," + barnabastest.Start(t).Addrs()[0]
	connector, err := clientconn.New(clientconn.Config{Servers: servers, Properties: map[string]string{"request.timeout.ms": "600000"}})
	if err != nil {
		t.Fatal(err)
	}
	for range 6 {
		if err := NewLogin(connector, nil).Verify(t.Context(), 0); err != nil {
			t.Fatalf("Verify = %v, want nil", err)
		}
	}
}
