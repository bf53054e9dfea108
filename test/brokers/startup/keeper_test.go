//go:build interop

package startup

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"barnabas/internal/broker"
	"barnabas/internal/config"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

const singleNode = "listeners=PLAINTEXT://{addr1}\nkeeper.listen=\n"

func TestANewNodeKeepsItsMetadataInItsFirstLogDirectory(t *testing.T) {
	t.Parallel()
	s, disks := newSite(t), t.TempDir()
	u := fixture.UserOf(t, s.expand("{addr1}"))
	s.write("server.properties", singleNode+"log.dirs="+disks+"/a,"+disks+"/b")
	store := filepath.Join(disks, "a", config.KeeperSubdirectory)
	s.contains(s.run("check-config server.properties"), store)
	node := s.start("server.properties")
	u.Produce("orders", "k=v")
	node.Stop()
	fixture.Lacks(t, s.files(), "barnabas-data")

	// The next working directory has another node's store, and the operator has reordered the disks.
	s.dir = t.TempDir()
	must(t, os.MkdirAll(filepath.Join(s.dir, "barnabas-data", "keeper"), 0o700))
	s.write("server.properties", singleNode+"log.dirs="+disks+"/b,"+disks+"/a")
	s.start("server.properties")
	fixture.Equal(t, u.Read("orders", 0), "0:k=v")
}

func TestAStoreInTheWorkingDirectoryStaysInUse(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	u := fixture.UserOf(t, s.expand("{addr1}"))
	s.write("server.properties", singleNode+"log.dirs={dir}/disk")
	node := s.start("server.properties --override keeper.dir=barnabas-data/keeper") // the default before 0.14.0
	u.Produce("orders", "k=v")
	node.Stop()

	s.start("server.properties")
	fixture.Equal(t, u.Read("orders", 0), "0:k=v")
	fixture.Lacks(t, s.files(), config.KeeperSubdirectory)
}

// The broker runs in the test's process, which puts its default port at a free one.
func TestADynamicConfigThatRestrictsClientsClosesTheDefaultZooKeeperPort(t *testing.T) {
	t.Parallel()
	s, pem := newSite(t), real.PEM(t)
	stores := []string{"ssl.keystore.type=PEM", "ssl.truststore.type=PEM", "ssl.truststore.location=" + pem.Authority}
	properties := map[string]string{
		"broker.id": "1", "log.dirs": s.dir, "listeners": s.expand("SSL://localhost:{1}"), "security.inter.broker.protocol": "SSL",
		"ssl.keystore.type": "PEM", "ssl.keystore.location": pem.Server, "ssl.truststore.type": "PEM", "ssl.truststore.location": pem.Authority,
	}
	start := func() *broker.Broker {
		c, err := config.NewBroker(properties)
		must(t, err)
		b, err := broker.Start(t.Context(), broker.Options{
			Config: c, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
			Listen: func(network, address string) (net.Listener, error) {
				if address == "127.0.0.1:2181" {
					address = s.expand("{addr2}")
				}
				return net.Listen(network, address)
			},
		})
		must(t, err)
		return b
	}
	admin := fixture.UserOf(t, s.expand("localhost:{1}")).As(append(stores, "security.protocol=SSL", "ssl.keystore.location="+pem.Client))

	func() {
		b := start()
		defer func() { must(t, b.Stop()) }()
		session, err := zookeeper.New(zookeeper.Options{Connect: s.expand("{addr2}"), SessionTimeout: 40 * time.Second})
		must(t, err)
		defer session.Close()
		must(t, session.Start(t.Context()))

		admin.Run("configs alter --broker 1 --add-config listener.name.ssl.ssl.client.auth=required")
		real.Until(t, timeout, "the port is closed", func() bool { return !s.isOpen("{addr2}") })
		real.Until(t, timeout, "the open session is cut off", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			_, _, err := session.Get(ctx, "/cluster/id")
			return err != nil
		})
		admin.Run("topics create still-served")
	}()

	b := start()
	defer func() { must(t, b.Stop()) }()
	if s.isOpen("{addr2}") {
		t.Error("the port is open after a restart, want it closed")
	}
}
