//go:build interop

package backup

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func expectNotStored(t *testing.T, dir, text string) {
	fixture.Check(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		if bytes.Contains(data, []byte(text)) {
			t.Errorf("%s holds %q, want it not stored", path, text)
		}
		return err
	}))
}

// Only --from gives the new nodes the store and the secret, and their controller fails halfway.
func TestThreeNodesRestoreFromAFile(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	store := []string{secret, "backup.storage.root=" + root}
	old := fixture.Start(t, 3, fixture.With(small(store...)...))
	old.BootstrapFrom(old.Node(1))
	old.Run("topics create --topic orders --partitions 3 --replication-factor 3 --config min.insync.replicas=2")
	old.Run("configs alter --user alice --add-config SCRAM-SHA-256=[password=secret]")
	transactional := old.Client(kgo.TransactionalID("tx"), kgo.TransactionTimeout(10*time.Minute))
	for _, value := range []string{"committed", "aborted", "open"} {
		fixture.Check(t, transactional.BeginTransaction())
		for partition := range int32(3) {
			old.Send(transactional, "orders", partition, "a="+value)
		}
		if value != "open" {
			fixture.Check(t, transactional.EndTransaction(old.Context(), value == "committed"))
		}
	}
	takeSnapshot(old.User)
	for i := range int32(3) {
		old.Send(old.Client(), "orders", i, "b=last")
		old.Commit(fmt.Sprint("group", i), "orders", 0, int64(1+i))
	}
	takeSnapshot(old.User)
	old.Kill(old.Nodes...)
	flipLastChunks := func() { // a restore waits at a corrupt one
		for partition := range 3 {
			const endsAfterTheLastRecord = "*-6-*-*" // first offset, end offset, sequence and checksum
			last, _ := filepath.Glob(fmt.Sprint(root, "/barnabas-backup/*/topics/*/", partition, "/*/", endsAfterTheLastRecord))
			for _, file := range last {
				data, err := os.ReadFile(file)
				fixture.Check(t, err)
				data[len(data)-1] ^= 1
				fixture.Check(t, os.WriteFile(file, data, 0o600))
			}
		}
	}

	c := fixture.New(t, 3)
	nodes := c.Nodes
	var logins []string
	for i, n := range nodes {
		logins = append(logins, "127.0.0.1:"+real.FreePort(t))
		n.Properties = small("sasl.enabled.mechanisms=SCRAM-SHA-256",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
			fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s,LOGIN://%s", n.Addr, n.Controller, logins[i]))
	}
	c.Start(nodes...)
	admin := c.SharedAdmin()
	restore := "restore --from " + fixture.PropertiesFile(t, store...)
	flipLastChunks()
	interrupted := real.Start(t, "restore", c.Command(restore))
	c.Await("get-offsets --topic orders", "orders:0:5 orders:1:5 orders:2:5")
	interrupted.Kill()
	_, rest, _ := strings.Cut(c.Output("status"), "controller ")
	controller := nodes[rest[0]-'1']
	controller.Kill()
	c.Start(controller)
	flipLastChunks()
	fixture.Contains(t, c.Run(restore), "orders 0 0 6 20", "orders 1 0 6 20", "orders 2 0 6 20")
	load.UntilInSync(t, admin, "orders", 3, 3)
	c.Run("restore resume-retention")
	fixture.Contains(t, c.Run("topics describe --topic orders"), "min.insync.replicas=2")
	alice := kgo.SASL(scram.Auth{User: "alice", Pass: "secret"}.AsSha256Mechanism())
	for i, login := range logins {
		fixture.Check(t, c.At(login).Client(alice).Ping(c.Context()))
		c.Await(fmt.Sprint("consumer-groups describe --group group", i), fmt.Sprint("orders 0 ", 1+i))
	}

	leader := nodes[load.Describe(t, admin, "orders")[0].Leader-1]
	leader.Stop()
	c.BootstrapFrom(nodes[leader.ID%3])
	for partition := range int32(3) {
		c.Send(c.Client(), "orders", partition, "c=new")
		fixture.Equal(t, c.Read("orders", partition), "0:a=committed", "5:b=last", "7:c=new")
	}
	_, value, _ := strings.Cut(secret, "=")
	for _, n := range nodes {
		n.Kill()
		expectNotStored(t, n.Dir, value)
	}
}

func TestANodeThatStartsLateLowersNoSettingOfARestore(t *testing.T) {
	old, b, root := single(t)
	old.CreateTopic("t", 1)
	old.Run("configs alter --topic t --add-config min.insync.replicas=3")
	takeSnapshot(old.User)
	b.Kill()

	c := fixture.StartOn(t, fixture.Embedded, 2, fixture.With(small("default.replication.factor=3")...))
	restore := c.Command("restore --from " + fixture.PropertiesFile(t, secret, "backup.storage.root="+root))
	p := real.Start(t, "restore", restore)
	p.UntilRunning(time.Minute, "the plan", func() bool { return strings.Contains(p.Output(), "Restoring") })
	c.Add(3)
	real.Until(t, time.Minute, "the report", func() bool { return strings.Contains(p.Output(), "Point reached") })
	fixture.Lacks(t, p.Output(), "Warning")
	c.Await("topics describe --topic t", "ReplicationFactor: 3")
	fixture.Contains(t, c.Run("topics describe --topic t"), "min.insync.replicas=3")
}
