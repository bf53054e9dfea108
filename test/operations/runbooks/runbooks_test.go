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
	"testing"
	"time"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestALostMachine(t *testing.T) {
	r := newReader(t, 3)
	r.repeat(procedure{
		fault: func() { r.Destroy(r.Node(3)) },
		abandon: func() { // the replacement turns out to be the wrong machine
			r.act("replace 3")
			r.Destroy(r.Node(3))
		},
		steps: func() { r.follow("lost-machine.md") },
	})
}

func TestALostMajority(t *testing.T) {
	r := newReader(t, 3)
	const page = "lost-majority.md"
	r.repeat(procedure{
		fault: func() {
			r.awaitReplicas()
			r.Destroy(r.Node(2), r.Node(3))
			r.followPart(page, "", "## Steps")
		},
		abandon: func() { r.followPart(page, "## Steps", "4. On every other") },
		steps:   func() { r.followPart(page, "## Steps", "") },
	})
}

func (r *reader) awaitReplicas() {
	for _, n := range r.Nodes {
		n.AwaitInSync(r.t)
	}
}

//tier:release follows a whole page of the manual
func TestAFullDisk(t *testing.T) {
	onDisk := func(t testing.TB, n *fixture.Node) {
		fixture.Check(t, os.Symlink(filepath.Join(fixture.NewDisk(t, 64).Path, "data"), n.Dir))
		target, err := os.Readlink(n.Dir)
		fixture.Check(t, err)
		fixture.Check(t, os.Mkdir(target, 0o700))
	}
	r := newReader(t, 1, onDisk, fixture.With("log.initial.task.delay.ms=0", "log.index.size.max.bytes=4096"))
	r.Run("topics create --topic clicks")
	r.repeat(procedure{
		fault:   r.fillDisk,
		abandon: func() { r.Run("configs alter --topic clicks --add-config retention.ms=36000000") }, // which frees nothing
		steps: func() {
			r.follow("full-disk.md")
			r.Run("configs alter --topic clicks --delete-config retention.ms")
		},
	})
}

func (r *reader) fillDisk() {
	producer := r.Client()
	for range 128 { // the client retries those that do not fit until it is closed
		old := &kgo.Record{Topic: "clicks", Value: make([]byte, 512<<10), Timestamp: time.Now().Add(-2 * time.Hour)}
		producer.Produce(r.t.Context(), old, nil)
	}
	r.Await("status", "disk-full")
	producer.Close()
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

//tier:release follows a whole page of the manual
func TestAnExpiredCertificate(t *testing.T) {
	r := newReader(t, 3, fixture.With("certificate.reload.interval.ms=200"))
	expireAll := func() {
		for _, n := range r.Nodes {
			dir := filepath.Join(r.Out, fmt.Sprint("node-", n.ID))
			expire(t, filepath.Join(dir, "node.pem"), filepath.Join(r.Out, "ca", "nodes-1"))
			expire(t, filepath.Join(dir, "server.pem"), filepath.Join(r.Out, "ca", "clients-1"))
		}
		r.Copy("*.pem", r.Nodes...)
	}
	r.repeat(procedure{
		fault:   expireAll,
		abandon: func() { r.followPart("expired-certificate.md", "## Steps", "2. Copy") },
		steps:   func() { r.follow("expired-certificate.md") },
	})
}

// newReaderOfTwoReplicas has orders on the nodes 2 and 3 of three.
func newReaderOfTwoReplicas(t *testing.T) *reader {
	r := newReader(t, 3)
	r.Run("topics delete --topic orders")
	r.Await("topics create --topic orders --replica-assignment 2:3 --config min.insync.replicas=1", "Created topic")
	r.Produce("orders", "a=1", "b=2")
	r.Commit("billing", "orders", 0, 1)
	return r
}

// strand takes orders offline, with a record that only the stopped node 2 has.
func (r *reader) strand(record string) {
	r.Node(3).Stop()
	r.Produce("orders", record)
	r.Node(2).Stop()
	r.Launch(r.Node(3))
	r.Await("status", "partition-offline")
	r.Node(3).AwaitPage(r.t, "/readyz", "ok\n")
}

//tier:release follows a whole page of the manual
func TestAnOfflinePartition(t *testing.T) {
	r := newReaderOfTwoReplicas(t)
	r.repeat(procedure{
		fault:   func() { r.strand("lost=1") },
		abandon: func() { r.Fails("leader-election --election-type preferred --topic orders --partition 0") },
		steps: func() {
			r.follow("offline-partition.md")
			r.Start(r.Node(2))
		},
		warnings: []string{"set-aside-files", "late-replica-records"},
	})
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
	var password string
	r.actions["edit the admin's password"] = func() {
		r.Fails("topics list")
		r.shell(fmt.Sprintf("sed -i s/%s/%s/ cluster/admin.properties", r.Password, password))
		r.Password = password
	}
	r.repeat(procedure{
		fault: func() {
			r.loseMetadata()
			password = fmt.Sprint("a-new-password-", len(r.ledger))
			fixture.Check(t, os.WriteFile(filepath.Join(r.Node(1).Home(), "new-password"), []byte(password+"\n"), 0o600))
		},
		abandon: func() { r.followPart("lost-metadata.md", "", "4. Write it") },
		steps: func() {
			r.follow("lost-metadata.md")
			r.User = r.Login("admin", password)
		},
		losesMetadata: true,
	})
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
