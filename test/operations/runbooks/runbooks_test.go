//go:build interop

package runbooks

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestALostMachine(t *testing.T) {
	r := newReader(t, 3)
	r.Destroy(r.Node(3))
	r.follow("lost-machine.md")
	checkOrders(t, r.User)
}

func TestALostMajority(t *testing.T) {
	r := newReader(t, 3)
	r.Destroy(r.Node(2), r.Node(3))
	r.follow("lost-majority.md")
	checkOrders(t, r.User)
}

func TestAFullDisk(t *testing.T) {
	onDisk := func(t testing.TB, n *fixture.Node) {
		fixture.Check(t, os.Symlink(filepath.Join(fixture.NewDisk(t, 64).Path, "data"), n.Dir))
		target, err := os.Readlink(n.Dir)
		fixture.Check(t, err)
		fixture.Check(t, os.Mkdir(target, 0o700))
	}
	r := newReader(t, 1, onDisk, fixture.With("log.initial.task.delay.ms=0", "log.index.size.max.bytes=4096"))
	r.Run("topics create --topic clicks")
	producer := r.Client()
	for range 128 { // the client retries those that do not fit until it is closed
		old := &kgo.Record{Topic: "clicks", Value: make([]byte, 512<<10), Timestamp: time.Now().Add(-2 * time.Hour)}
		producer.Produce(t.Context(), old, nil)
	}
	r.Await("status", "disk-full")
	producer.Close()
	r.follow("full-disk.md")
	checkOrders(t, r.User)
}

// expire signs the certificate in one of a node's files again, with an end in the past.
func expire(t *testing.T, file, authority string) {
	ca, err := tls.LoadX509KeyPair(authority+".crt", authority+".key")
	fixture.Check(t, err)
	pair, err := tls.LoadX509KeyPair(file, file)
	fixture.Check(t, err)
	pair.Leaf.NotAfter = time.Now().Add(-time.Minute)
	certificate, err := x509.CreateCertificate(rand.Reader, pair.Leaf, ca.Leaf, pair.Leaf.PublicKey, ca.PrivateKey)
	fixture.Check(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	fixture.Check(t, err)
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})...)
	fixture.Check(t, os.WriteFile(file, text, 0o600))
}

func TestAnExpiredCertificate(t *testing.T) {
	r := newReader(t, 3, fixture.With("certificate.reload.interval.ms=200"))
	for _, n := range r.Nodes {
		dir := filepath.Join(r.Out, fmt.Sprint("node-", n.ID))
		expire(t, filepath.Join(dir, "node.pem"), filepath.Join(r.Out, "ca", "nodes-1"))
		expire(t, filepath.Join(dir, "server.pem"), filepath.Join(r.Out, "ca", "clients-1"))
	}
	r.Copy("*.pem", r.Nodes...)
	r.follow("expired-certificate.md")
	checkOrders(t, r.User)
}

func TestAnOfflinePartition(t *testing.T) {
	r := newReader(t, 3)
	r.Run("topics delete --topic orders")
	r.Await("topics create --topic orders --replica-assignment 2:3 --config min.insync.replicas=1", "Created topic")
	r.Produce("orders", "a=1")
	r.Node(3).Stop()
	r.Produce("orders", "b=2")
	r.Node(2).Stop()
	r.Launch(r.Node(3))
	r.Await("status", "partition-offline")
	r.Node(3).AwaitPage(t, "/readyz", "ok\n")
	r.follow("offline-partition.md")
	fixture.Equal(t, r.Read("orders", 0), "0:a=1")
}

func backupProperties(t *testing.T) []string {
	return []string{"backup.storage.root=" + t.TempDir(), "backup.encryption.secret=0123456789abcdef"}
}

func TestADeletedTopic(t *testing.T) {
	r := newReader(t, 1, fixture.With(backupProperties(t)...))
	r.Run("backup now")
	r.Run("topics delete --topic orders")
	r.follow("deleted-topic.md")
	fixture.Equal(t, r.Read("orders-restored", 0), "0:a=1", "1:b=2")
	checkOrders(t, r.User)
}

func TestALostRegion(t *testing.T) {
	store := backupProperties(t)
	r := newReader(t, 1, fixture.With(store...))
	roomyDisk := fixture.With("balance.disk.limit.percent=100")
	standby := fixture.Init(t, 1, roomyDisk)
	r.shell(fmt.Sprintf("barnabas profile save standby --command-config %s/admin.properties", standby.Out))
	r.shell("cp " + fixture.PropertiesFile(t, store...) + " backup.properties")
	standby.Run(fmt.Sprintf("mirror create --name primary --topics orders --source %s --source-config %s/admin.properties", r.Bootstrap, r.Out))
	real.Until(t, patience, "the standby to have the offset", func() bool {
		return strings.Contains(standby.Output("get-offsets --topic orders"), "orders:0:2") && standby.Committed("billing", "orders", 0) == 1
	})
	r.Run("backup now")
	r.Destroy(r.Nodes...)

	var restored *fixture.Secured
	r.actions["new cluster"] = func() {
		restored = fixture.Init(t, 1, roomyDisk)
		fixture.Check(t, os.Symlink(restored.Out, filepath.Join(r.dir, "new-cluster")))
	}
	r.follow("lost-region.md")
	checkOrders(t, standby.User)
	checkOrders(t, restored.User)
}

func keeperDir(n *fixture.Node) string { return filepath.Join(n.Dir, "barnabas.keeper") }

func (r *reader) loseMetadata() {
	for _, n := range r.Nodes {
		n.Kill()
	}
	for _, n := range r.Nodes {
		fixture.Check(r.t, os.RemoveAll(keeperDir(n)))
	}
}

func TestLostMetadata(t *testing.T) {
	r := newReader(t, 3)
	r.loseMetadata()
	const password = "a-new-password"
	fixture.Check(t, os.WriteFile(filepath.Join(r.Node(1).Home(), "new-password"), []byte(password+"\n"), 0o600))
	r.actions["edit the admin's password"] = func() {
		r.Fails("topics list")
		r.shell(fmt.Sprintf("sed -i s/%s/%s/ cluster/admin.properties", r.Password, password))
	}
	r.follow("lost-metadata.md")
	checkOrders(t, r.Login("admin", password))
}

func TestOlderMetadata(t *testing.T) {
	r := newReader(t, 3)
	saved := filepath.Join(t.TempDir(), "keeper")
	r.Node(1).Stop()
	fixture.Check(t, os.CopyFS(saved, os.DirFS(keeperDir(r.Node(1)))))
	r.Start(r.Node(1))
	r.Produce("invoices", "a=1")
	r.loseMetadata()
	fixture.Check(t, os.Rename(saved, keeperDir(r.Node(1))))
	r.follow("older-metadata.md")
	fixture.Equal(t, r.Read("invoices", 0), "0:a=1")
	checkOrders(t, r.User)
}
