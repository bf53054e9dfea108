package broker

import (
	"log/slog"
	"net"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/security"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Clients wait in the backlog of a bound socket while the logs are recovered, and
// are the first to be served.
func TestAccessRevokedDuringStartupIsNeverGranted(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := startCluster(t, 0, nil)
	zk := c.admin()
	store := func(e znode.ConfigEntity, props map[string]string) {
		must(zk.EnsurePaths(t.Context(), e.Path()))
		_, err := zk.Set(t.Context(), e.Path(), znode.EncodeConfig(props), zookeeper.AnyVersion)
		must(err)
		_, _, err = zk.CreateRecursive(t.Context(), znode.ConfigChanges+"/"+znode.ConfigChangePrefix, znode.EncodeConfigChange(e), zookeeper.PersistentSequential)
		must(err)
	}
	credential, err := security.SCRAMs[0].FromPassword("secret", []byte("salt"))
	must(err)
	logins := map[string]chan error{"kept": make(chan error, 1), "revoked": make(chan error, 1)}
	for user := range logins {
		store(znode.UserConfig(znode.EntityName{Name: user}), map[string]string{"SCRAM-SHA-256": credential.String()})
	}
	const remaining = "SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0"
	static, err := config.NewBroker(map[string]string{
		"broker.id": "1", "log.dirs": t.TempDir(), "zookeeper.connect": c.keeper, "sasl.enabled.mechanisms": "SCRAM-SHA-256",
		"listeners": remaining + ",OLD://127.0.0.1:0", "listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,OLD:PLAINTEXT",
	})
	must(err)
	bound := 0
	listen := func(network, addr string) (net.Listener, error) { // the broker has read /config by now
		l, err := net.Listen(network, addr)
		must(err)
		switch bound++; bound {
		case 1:
			store(znode.UserConfig(znode.EntityName{Name: "revoked"}), nil)
			for user, result := range logins {
				go func() {
					d := peer.SASL{Dialer: peer.Plaintext{}, Mechanism: scram.Auth{User: user, Pass: "secret"}.AsSha256Mechanism()}
					conn, err := d.Dial(t.Context(), l.Addr().String())
					if err == nil {
						conn.Close()
					}
					result <- err
				}()
			}
		case 3:
			store(znode.BrokerConfig(1), map[string]string{"listeners": remaining})
			l = removedListener{l, t}
		}
		return l, nil
	}
	b, err := Start(t.Context(), Options{Config: static, Listen: listen, Logger: slog.New(slog.DiscardHandler)})
	must(err)
	defer func() { must(b.Stop()) }()
	for user, result := range logins {
		if err := <-result; (err == nil) != (user == "kept") {
			t.Errorf("login of the %s user: %v", user, err)
		}
	}
}

type removedListener struct {
	net.Listener
	t *testing.T
}

func (l removedListener) Accept() (net.Conn, error) {
	l.t.Error("a removed listener accepts connections")
	return l.Listener.Accept()
}
