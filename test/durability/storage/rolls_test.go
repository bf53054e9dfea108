//go:build interop && release

package storage

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/test/support/real"
)

// Only a replicated log rolls without an fsync. Its other replica is down during the
// writes, so each broker serves what it finds in the directory.
func TestBrokersTakeTurnsAfterAKillAmidRolls(t *testing.T) {
	w := newWorld(t)
	w.topics = []string{"rolls"}
	rare := "log.flush.offset.checkpoint.interval.ms=600000"
	w.start("barnabas", rare)
	if _, _, err := w.client(kgo.TransactionalID("txn")).ProducerID(context.Background()); err != nil { // so that the coordinator is here
		t.Fatal(err)
	}
	other := real.Barnabas(t, 2, "zookeeper.connect="+w.zk, "inter.broker.protocol.version=2.8")
	admin := kadm.NewClient(w.client())
	real.Until(t, time.Minute, "the topic is created", func() bool {
		_, err := admin.CreateTopic(context.Background(), 1, 2, map[string]*string{"segment.bytes": new("4000")}, "rolls")
		return err == nil
	})
	w.ends("rolls")
	other.Stop()

	var want []string
	for round, next := range []string{"3.9.1", "barnabas", "3.9.1"} {
		txn := w.client(kgo.TransactionalID("txn"), kgo.DefaultProduceTopic("rolls"))
		for i := range 12 {
			if err := txn.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			for j := range 5 {
				key := fmt.Sprint(round, "-", i, "-", j)
				w.produce(txn, &kgo.Record{Key: []byte(key), Value: []byte(strings.Repeat(key, 300))})
				if i%2 == 1 {
					want = append(want, key)
				}
			}
			if err := txn.EndTransaction(context.Background(), i%2 == 1); err != nil {
				t.Fatal(err)
			}
		}
		var burst []*kgo.Record
		for i := range 200 {
			key := fmt.Sprint(round, "-", i)
			burst, want = append(burst, &kgo.Record{Topic: "rolls", Key: []byte(key), Value: make([]byte, 1500)}), append(want, key)
		}
		w.produce(w.client(kgo.ProducerBatchMaxBytes(2000), kgo.ProducerBatchCompression(kgo.NoCompression())), burst...)
		w.process.Kill()
		count := func(pattern string) int {
			names, _ := filepath.Glob(filepath.Join(w.dir, "rolls-0", pattern))
			return len(names)
		}
		t.Logf("%s opens %d segments, %d indexes and %d snapshots", next, count("*.log"), count("*.index"), count("*.snapshot"))
		if count(".barnabas_unsynced.*") == 0 {
			t.Fatal("the log has no mark")
		}
		w.start(next, rare)
		if next == "barnabas" { // after Kafka's run, it leads only once it has compared its log with the other
			other.Restart(t)
			w.ends("rolls")
			other.Stop()
		}
		var got []string
		for _, line := range w.kcat("rolls", "-X", "isolation.level=read_committed") {
			got = append(got, strings.Fields(line)[1])
		}
		if fmt.Sprint(got) != fmt.Sprint(want) || count("*.cut") > 0 {
			t.Fatalf("%s serves %v, want %v; %d files were cut", next, got, want, count("*.cut"))
		}
	}
}
