//go:build interop

package problems

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// roomyDisk keeps the machine's own disk out of the verdict.
const roomyDisk = "balance.disk.limit.percent=100"

func write(t *testing.T, path string, data []byte) {
	t.Helper()
	fixture.Check(t, os.WriteFile(path, data, 0o600))
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	fixture.Check(t, err)
	return data
}

// corrupt changes the record with the value "second" on a cluster of one node.
func corrupt(t *testing.T, c *fixture.Cluster, topic string) {
	n := c.Node(1)
	n.Stop()
	segment := firstSegment(n, topic)
	write(t, segment, []byte(strings.Replace(string(read(t, segment)), "second", "SECOND", 1)))
	c.Start(n)
	// Only a read finds the damage. The client keeps fetching until the test ends.
	second := map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(1)}}
	c.Client(kgo.ConsumePartitions(second))
}

// others returns the nodes that are not the controller.
func others(o observer) []*fixture.Node {
	cluster, err := o.Admin().BrokerMetadata(o.Context())
	fixture.Check(o.t, err)
	return slices.DeleteFunc(slices.Clone(o.Nodes), func(n *fixture.Node) bool { return n.ID == int(cluster.Controller) })
}

func TestEachProblemOfAClusterShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	racks := func(_ testing.TB, n *fixture.Node) {
		n.Properties = append(n.Properties, "broker.rack="+"aab"[n.ID-1:n.ID])
	}
	o := observe(t, 3, racks, fixture.With(roomyDisk, real.PatientPeers, "min.insync.replicas=1"))
	var stopped []*fixture.Node
	o.run([]problemCase{{
		// As after growing one node to three.
		codes: []string{"topic-single-copy", "topic-low-min-isr", "default-low-min-isr"}, state: "healthy",
		cause: func(o observer) {
			o.Run("topics create --topic single --replication-factor 1 --partitions 2")
			o.Run("topics create --topic __share_group_state --replication-factor 1 --config retention.ms=-1")
			o.Run("topics create --topic loose")
			o.Run("topics create --topic strict --config min.insync.replicas=3")
			o.Produce("single", "key=value")
		},
		check: func(o observer, s status) {
			fixture.Equal(t, s.Problems)
			fixture.Contains(t, o.Run("status"), "The cluster is healthy", "Warning: partitions 0, 1 of single have only one replica.",
				"barnabas protect --execute --bootstrap-server "+o.Bootstrap)
			if _, exit := o.Try("status --strict"); exit != 4 {
				t.Errorf("status --strict exits with %d", exit)
			}
			fixture.Contains(t, o.Run("why single"), "Topic single waits for nothing.", "only one replica")
			fixture.Contains(t, o.Run("protect"), "__share_group_state-0:", "Nothing was changed.")
			checked := real.Run(t, patience, checkConfig(t, o.Node(1)))
			fixture.Contains(t, checked, "status: healthy", "topic-single-copy (warning)", "can be replaced now")
		},
		cure: func(o observer) {
			fixture.Contains(t, o.Output("protect --execute"), "Finished.", "3 of 3 moves finished.")
		},
	}, {
		codes: []string{"partition-depends-on-rack"}, state: "degraded",
		cause: func(o observer) {
			fixture.Contains(t, o.Run("configs describe --topic strict"), "min.insync.replicas=3")
			fixture.Equal(t, o.Read("single", 0), "0:key=value")
			o.Run("topics delete --topic strict")
			o.AwaitGone("status", "Warning:")
			fixture.Contains(t, o.Run("status --strict"), "Release: Barnabas 0.")
			o.Run("topics create --topic one-rack --replica-assignment 1:2")
		},
	}, {
		codes: []string{"broker-down", "voter-down", "partition-offline", "partition-under-min-isr", "partition-under-replicated"},
		state: "unavailable",
		cause: func(o observer) {
			stopped = others(o)[:1]
			o.Run("topics delete --topic one-rack")
			o.Run("topics create --topic strict-again --config min.insync.replicas=3")
			o.Run(fmt.Sprint("topics create --topic alone --replica-assignment ", stopped[0].ID))
			stopped[0].Stop()
		},
		check: func(o observer, s status) {
			text := o.Await("status", "What to do: broker-down")
			fixture.Contains(t, text, "Consequences: partition-offline", "Runbook: docs/recover/lost-machine.md")
			fixture.Lacks(t, text, "voter-down (", "partition-offline (")
			if strings.Index(text, "__share_group_state-0 is") < strings.Index(text, "single-0 is") {
				t.Errorf("an internal topic comes first:\n%s", text)
			}
			fixture.Contains(t, strings.Join(s.Problems, "\n"), fmt.Sprintf("broker %d is down", stopped[0].ID), "6 partitions are unhealthy")
		},
		cure: func(o observer) { o.Start(stopped...) },
	}, {
		codes: []string{"quorum-unavailable", "zookeeper-disconnected"}, state: "unavailable",
		cause: func(o observer) {
			stopped = others(o)
			for _, n := range stopped {
				n.Kill()
			}
		},
		check: func(o observer, s status) {
			text := o.Await("status", "no working controller. the metadata quorum is unavailable")
			fixture.Lacks(t, text, "broker-down (", "zookeeper-disconnected (")
			for _, n := range stopped {
				fixture.Contains(t, strings.Join(s.Problems, "\n"), fmt.Sprintf("broker %d is down", n.ID))
			}
		},
		cure: func(o observer) { o.Start(stopped...) },
	}})
}

func TestEachProblemOfANodeShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	lasting := read(t, real.PEMExpiring(t, time.Now().AddDate(0, 0, 31)).Expired)
	keyStore := filepath.Join(t.TempDir(), "server.pem")
	write(t, keyStore, lasting)
	withTLS := func(_ testing.TB, n *fixture.Node) {
		n.Properties = append(n.Properties, "listeners=PLAINTEXT://"+n.Addr+",SSL://127.0.0.1:0,CONTROLLER://"+n.Controller)
	}
	o := observe(t, 1, withTLS, fixture.OnDisks(64), fixture.With(
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
		"ssl.keystore.type=PEM", "ssl.keystore.location="+keyStore, "certificate.reload.interval.ms=100",
		"log.cleaner.backoff.ms=100", "log.initial.task.delay.ms=0",
		"log.retention.check.interval.ms=100", "log.index.size.max.bytes=4096",
	))
	n := o.Node(1)
	fixture.Lacks(t, o.Run("status --strict"), "Warning", "What to do")
	fixture.Contains(t, n.Output(), "starting Barnabas")
	n.AwaitPage(t, "/metrics", `barnabas_build_info{version="0.`)

	kept := []string{
		filepath.Join(n.Dir, fmt.Sprintf("set-aside.orders-0.%d.00000000000000000500-999.records", time.Now().UnixMilli())),
		filepath.Join(n.Dir, "orders-0", "00000000000000000000.log.85.held.cut"),
		filepath.Join(n.Dir, "orders."+strings.Repeat("a", 32)+".stray-0"),
	}
	ballast := filepath.Join(n.Disk.Path, "ballast")
	expiringAt := func(at time.Time) func(observer) {
		return func(observer) { write(t, keyStore, read(t, real.PEMExpiring(t, at).Expired)) }
	}
	renew := func(observer) { write(t, keyStore, lasting) }
	o.run([]problemCase{
		{codes: []string{"certificate-expiring"}, state: "healthy", cause: expiringAt(time.Now().AddDate(0, 0, 29)), cure: renew},
		{codes: []string{"certificate-expired"}, state: "degraded", cause: expiringAt(time.Now().Add(-time.Minute)), cure: renew},
		{
			codes: []string{"certificate-not-loaded"}, state: "healthy",
			cause: func(observer) { write(t, keyStore, lasting[:len(lasting)/4]) },
			cure:  renew,
		},
		{
			codes: []string{"certificate-expiring"}, state: "healthy", cause: expiringAt(time.Now().AddDate(0, 0, 1)),
			check: func(o observer, _ status) {
				const silence = "configs alter --entity-type brokers --entity-default --add-config warnings.silenced="
				o.Fails(silence+"certificate-expirin", "No problem has this code")
				o.Fails(silence+"disk-full", "Only warnings can be silenced")
			},
			cure: func(o observer) {
				o.Run("configs alter --entity-type brokers --entity-default --add-config warnings.silenced=certificate-expiring:1")
				o.Await("status", "Silenced by warnings.silenced: 1.")
				o.Run("status --strict")
			},
		},
		{
			codes: []string{"compaction-overdue"}, state: "healthy",
			cause: func(o observer) {
				o.Run("topics create --topic table --config cleanup.policy=compact --config max.compaction.lag.ms=3600000")
				old := &kgo.Record{Topic: "table", Key: []byte("key"), Timestamp: time.Now().Add(-2 * time.Hour)}
				fixture.Check(t, o.Client().ProduceSync(o.Context(), old).FirstErr())
			},
			check: func(o observer, _ status) {
				why := o.Run("why table")
				fixture.Contains(t, why, "Partition 0 of table has uncompacted records past max.compaction.lag.ms", "Write any record")
				fixture.Lacks(t, why, "waits for nothing")
			},
			cure: func(o observer) { o.Produce("table", "key=new") },
		},
		{
			codes: []string{"future-timestamp"}, state: "healthy",
			cause: func(o observer) {
				o.Run("topics create --topic future --config message.timestamp.after.max.ms=9223372036854775807")
				early := &kgo.Record{Topic: "future", Timestamp: time.Now().AddDate(1, 0, 0)}
				fixture.Check(t, o.Client().ProduceSync(o.Context(), early).FirstErr())
			},
			cure: func(o observer) { o.DeleteRecords("future", 0, 1) },
		},
		{
			codes: []string{"disk-full", "disk-above-limit"}, state: "degraded",
			cause: func(observer) { _ = os.WriteFile(ballast, make([]byte, 64<<20), 0o600) }, // until the disk is full
			cure:  func(observer) { fixture.Check(t, os.Remove(ballast)) },
		},
		{
			codes: []string{"set-aside-files", "held-files", "stray-logs"}, state: "healthy",
			cause: func(o observer) {
				o.Run("topics create --topic orders")
				for _, pair := range []string{"a=first", "b=second", "c=third"} {
					o.Produce("orders", pair)
				}
				n.Stop()
				write(t, kept[0], nil)
				write(t, kept[1], nil)
				o.Start(n)
				fixture.Check(t, os.Mkdir(kept[2], 0o700))
			},
			cure: func(observer) {
				for _, path := range kept {
					fixture.Check(t, os.Remove(path))
				}
			},
		},
		{
			codes: []string{"repair-failing", "replicas-damaged"}, state: "degraded",
			cause: func(o observer) { corrupt(t, o.Cluster, "orders") },
			check: func(o observer, _ status) {
				fixture.Contains(t, o.Output("status"), "repair-failing (topic orders) This can lose data. The command gives up offsets 1-1")
			},
		},
	})
}

func TestStoresThatFailShowEverywhereAndClear(t *testing.T) {
	t.Parallel()
	unmounted := filepath.Join(t.TempDir(), "unmounted")
	o := observe(t, 1, fixture.With(roomyDisk,
		"backup.encryption.secret=0123456789abcdef",
		"backup.storage.root="+filepath.Join(unmounted, "backup"), "backup.max.lag.ms=3600000",
		"remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=100",
		"rsm.config.storage.root="+filepath.Join(unmounted, "tier"),
	))
	o.run([]problemCase{{
		codes: []string{"backup-failing", "tiered-storage-failing"}, state: "degraded",
		cause: func(observer) {}, // the stores are missing from the start
		cure: func(o observer) {
			for _, store := range []string{"backup", "tier"} {
				fixture.Check(t, os.MkdirAll(filepath.Join(unmounted, store), 0o700))
			}
			o.Run("backup now")
		},
	}, {
		codes: []string{"cleanup-suspended"}, state: "healthy",
		cause: func(o observer) {
			n := o.Node(1)
			o.Run("topics create --topic orders")
			const invalid = `{"version":1,"config":{"retention.ms":"week"}}`
			zooKeeperShell(t, n, "set", "/config/topics/orders", invalid)
			n.Stop()
			o.Start(n)
		},
		cure: func(o observer) { o.Run("configs alter --topic orders --add-config retention.ms=604800000") },
	}})
}
