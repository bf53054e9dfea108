package barnabastest_test

import (
	"os"
	"path/filepath"
	"testing"

	"barnabas/barnabastest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

func TestAProductionFileServesASmallerCluster(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	const text = `
topics: [{name: orders, partitions: 4, replicationFactor: 5, config: {min.insync.replicas: 3}}]
users: [{name: billing, password: secret}]
schemas: [{subject: orders-value, schema: '"string"'}]`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c := barnabastest.Start(t, barnabastest.WithBrokers(2), barnabastest.WithFiles(file))
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: 3}).FirstErr(); err != nil {
		t.Error(err)
	}
	if users, err := kadm.NewClient(client).DescribeUserSCRAMs(t.Context()); len(users["billing"].CredInfos) != 2 {
		t.Errorf("SCRAM users = %+v, %v; want billing with 2 credentials", users, err)
	}
	registry, err := sr.NewClient(sr.URLs(c.SchemaRegistryURLs()...))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := registry.SchemaByVersion(t.Context(), "orders-value", 1); err != nil {
		t.Error(err)
	}
}

func TestTheFirstUsersComeFromTheirFile(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "bootstrap.credentials")
	const text = "version=1\nSCRAM-SHA-256.admin=salt=c2FsdA==,stored_key=a2V5,server_key=a2V5,iterations=4096\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c := barnabastest.Start(t, barnabastest.WithProperty("bootstrap.credentials.file", file))
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	users, err := kadm.NewClient(client).DescribeUserSCRAMs(t.Context())
	if len(users["admin"].CredInfos) != 1 {
		t.Errorf("SCRAM users = %+v, %v; want admin with 1 credential", users, err)
	}
}
