//go:build interop

package storage

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
)

// The way back to Apache Kafka 2.8 is open, too, when the log of a topic that was
// deleted and made again was set aside.
//
//tier:release runs a cluster for a rarer case
func TestKafkaStartsBesideALogThatWasSetAside(t *testing.T) {
	w := newWorld(t)
	c, err := config.NewBroker(map[string]string{"broker.id": "1"})
	if err != nil {
		t.Fatal(err)
	}
	m, err := storage.Open(storage.Options{Dirs: []string{w.dir}, Config: c, BrokerID: 1})
	if err != nil {
		t.Fatal(err)
	}
	tp := wire.TopicPartition{Topic: "again"}
	if _, err := m.Create(tp, wire.NewUUID(), nil); err != nil {
		t.Fatal(err)
	}
	if directory, err := m.SetAside(tp, wire.NewUUID(), time.Now().Add(time.Hour)); err != nil || directory == "" {
		t.Fatalf("SetAside = %q, %v; want a directory", directory, err)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	w.start("2.8.2")
	w.create("again")
	w.produce(w.client(kgo.DefaultProduceTopic("again")), &kgo.Record{Value: []byte("new")})
	w.stop()
}
