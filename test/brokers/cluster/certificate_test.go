//go:build interop

package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Broker 1 is the controller, and its certificate has expired when the others start.
//
//tier:release runs a cluster for a rarer case
func TestOnlyTheBrokerWithAnExpiredCertificateDropsOut(t *testing.T) {
	t.Parallel()
	for _, clientAuth := range []string{"none", "required"} {
		t.Run("client authentication "+clientAuth, func(t *testing.T) {
			t.Parallel()
			pem, zk, first := real.PEM(t), real.StartKeeper(t), filepath.Join(t.TempDir(), "first.pem")
			install := func(store string) {
				data, err := os.ReadFile(store)
				if err == nil {
					err = os.WriteFile(first, data, 0o600)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			install(pem.Server)
			var brokers []*real.BarnabasBroker
			var seeds []string
			for i, store := range []string{first, pem.Server, pem.Server} {
				b := real.Barnabas(t, i+1, "zookeeper.connect="+zk.Addr, "inter.broker.listener.name=SSL",
					"listeners=PLAINTEXT://{addr},SSL://127.0.0.1:"+real.FreePort(t), "ssl.client.auth="+clientAuth,
					"ssl.keystore.type=PEM", "ssl.keystore.location="+store, "ssl.truststore.type=PEM", "ssl.truststore.location="+pem.Authority)
				brokers, seeds = append(brokers, b), append(seeds, b.Addr)
			}
			admin := load.NewAdmin(t, seeds)
			load.CreateTopic(t, admin, "t", 3, []int32{1, 2, 3}, nil)
			load.UntilInSync(t, admin, "t", 3, 3)
			for _, b := range brokers {
				b.Stop()
			}
			install(pem.Expired)
			brokers[0].Restart(t)
			brokers[1].Launch(t)
			brokers[2].Launch(t)
			for _, b := range brokers[1:] {
				b.UntilRunning(time.Minute, "a response", func() bool { return real.Ready(b.Addr) })
			}
			load.UntilEach(t, admin, 1, "t", 3, "brokers 2 and 3 alone in sync", func(p kmsg.MetadataResponseTopicPartition) bool {
				return slices.Equal(slices.Sorted(slices.Values(p.ISR)), []int32{2, 3})
			})
			records := load.Start(t, "t", 3, seeds[1:]) // with a producer id
			records.More(100)
			records.Finish()
			if out := brokers[1].Output(); !strings.Contains(out, "the TLS or SASL handshake fails") {
				t.Errorf("the log does not name the cause:\n%s", out)
			}
		})
	}
}
