//go:build interop

package backup

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/bucket"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const authorizer = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer"

// register returns the response to the registration of a primitive schema for the topic of that name.
func register(t *testing.T, registry, kind string) (body string) {
	real.Until(t, time.Minute, "the registration of a schema", func() bool {
		response, err := http.Post("http://"+registry+"/subjects/"+kind+"-value/versions", "application/json",
			strings.NewReader(`{"schema":"\"`+kind+`\""}`))
		if err != nil {
			return false
		}
		defer response.Body.Close()
		data, err := io.ReadAll(response.Body)
		body = strings.ReplaceAll(string(data), "}", ",")
		return err == nil && response.StatusCode == http.StatusOK
	})
	return body
}

func objects(t *testing.T, store bucket.Store, prefix string) (all []string) {
	for object, err := range store.List(t.Context(), prefix) {
		fixture.Check(t, err)
		all = append(all, fmt.Sprint(object))
	}
	slices.Sort(all)
	return all
}

func TestOneNodeRestoresThreeThatWereDestroyed(t *testing.T) {
	t.Parallel()
	s3, registry := real.StartS3(t), "127.0.0.1:"+real.FreePort(t)
	shared := small(append(s3.Properties("backup."), secret, authorizer, "super.users=User:ANONYMOUS")...)
	old := fixture.New(t, 3, fixture.With(shared...), fixture.With("log.retention.ms=-1"))
	nodes := old.Nodes
	nodes[0].Properties = append(nodes[0].Properties, "schema.registry.listen="+registry)
	old.Start(nodes...)
	old.Run("topics create --topic orders --partitions 3 --replication-factor 3 " +
		"--config min.insync.replicas=2 --config retention.ms=86400000")
	old.Run("topics create --topic __state --replication-factor 3 --config cleanup.policy=compact")
	old.Run("topics create --topic empty --replication-factor 3")
	old.Run("configs alter --broker-defaults --add-config min.insync.replicas=2")
	old.Run("configs alter --user alice --add-config SCRAM-SHA-256=[password=secret]")
	old.Run("configs alter --client app --add-config producer_byte_rate=12345678")
	old.Run("acls add --allow-principal User:alice --consumer --topic orders --group billing")
	old.Run("acls add --allow-principal User:alice --operation All --topic int --topic string")
	fixture.Contains(t, register(t, registry, "string"), `"id":1,`)
	old.Produce("__state", "a=1", "a=2")
	transactional := old.Client(kgo.TransactionalID("tx"), kgo.TransactionTimeout(10*time.Minute))
	begin := func(value string) {
		fixture.Check(t, transactional.BeginTransaction())
		for partition := range int32(3) {
			old.Send(transactional, "orders", partition, "a="+value, "b="+value)
		}
	}
	begin("committed")
	fixture.Check(t, transactional.EndTransaction(old.Context(), kgo.TryCommit))
	begin("aborted")
	takeSnapshot(old.User)
	fixture.Check(t, transactional.EndTransaction(old.Context(), kgo.TryAbort))
	old.Commit("billing", "orders", 0, 1)
	old.Await("share-groups reset-offsets --group queue --topic __state --to-latest --execute", "queue __state 0 2")
	begin("open")

	// Another controller and other leaders continue the backup.
	_, rest, _ := strings.Cut(old.Output("status"), "controller ")
	first := nodes[rest[0]-'1']
	first.Kill()
	old.BootstrapFrom(nodes[first.ID%3])
	for partition := range int32(3) {
		old.Send(old.Client(), "orders", partition, "c=last")
	}
	old.Await("backup now", "complete up to")
	for _, n := range nodes {
		n.Kill()
		fixture.Check(t, os.RemoveAll(n.Dir))
	}
	store := s3.Store("barnabas-backup")
	names, err := store.Children(t.Context(), "")
	fixture.Check(t, err)

	login := "127.0.0.1:" + real.FreePort(t)
	c := fixture.NewOn(t, fixture.Embedded, 0, fixture.With(shared...))
	c.Add(7, fixture.With("schema.registry.listen="+registry, "sasl.enabled.mechanisms=SCRAM-SHA-256",
		"listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+login))
	takeSnapshot(c.User)
	before := objects(t, store, names[0]+"/")
	fixture.Contains(t, c.Run("restore --from "+fixture.PropertiesFile(t, shared...)), "orders 2 0 9 20", "empty 0 0 0 20", "resume-retention",
		"have fewer replicas than they had", "is lowered to 1, the number of brokers when the restore began: __state, _schemas, empty, orders")
	for partition := range int32(3) {
		fixture.Equal(t, c.Read("orders", partition), "0:a=committed", "1:b=committed", "8:c=last")
	}
	c.Produce("__state", "a=3")
	fixture.Equal(t, c.Read("__state", 0), "0:a=1", "1:a=2", "2:a=3")
	fixture.Contains(t, c.Run("share-groups describe --group queue"), "queue __state 0 2")
	fixture.Contains(t, c.Run("configs describe --client app"), "producer_byte_rate=1")
	fixture.Contains(t, register(t, "alice:secret@"+registry, "int"), `"id":100002,`)
	fixture.Contains(t, register(t, "alice:secret@"+registry, "string"), `"id":1,`)

	alice := c.At(login).Client(kgo.SASL(scram.Auth{User: "alice", Pass: "secret"}.AsSha256Mechanism()),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	fetches := alice.PollFetches(c.Context())
	fixture.Check(t, fetches.Err())
	if r := fetches.Records()[0]; r.Partition != 0 || r.Offset != 1 {
		t.Errorf("the group went on at offset %d of partition %d", r.Offset, r.Partition)
	}
	asAlice := fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-256",
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="secret";`)
	c.At(login).Fails("restore --topic orders --as mine --command-config "+asAlice, "uthoriz")

	fixture.Contains(t, c.Run("topics describe --topic orders"), "retention.ms=-1", "min.insync.replicas=1")
	fixture.Contains(t, c.Output("status"), "Backup: complete up to", "Retention is paused on 4 restored topics")
	c.Run("restore resume-retention")
	fixture.Contains(t, c.Run("topics describe --topic orders"), "retention.ms=86400000")
	fixture.Contains(t, c.Run("topics describe --topic __state"), "retention.ms=-1", "cleanup.policy=compact") // the old default
	c.Fails("restore", "not empty")
	takeSnapshot(c.User)
	equalAndNotEmpty(t, objects(t, store, names[0]+"/"), before)
}

func TestOlderCopyOfTheDisksBeginsItsOwnBackup(t *testing.T) {
	c, b, root := single(t)
	takeSnapshot(c.User)
	b.Stop()
	disks, saved := filepath.Dir(b.Dir), t.TempDir()
	fixture.Check(t, os.CopyFS(saved, os.DirFS(disks)))
	b.Restart(t)
	c.Run("topics create --topic new")
	takeSnapshot(c.User)
	b.Stop()
	names, err := filepath.Glob(root + "/barnabas-backup/*Z")
	fixture.Check(t, err)
	if len(names) != 1 {
		t.Fatalf("a restart began a new backup: %v", names)
	}
	list := "backup list --backup=" + filepath.Base(names[0]) +
		" --from " + fixture.PropertiesFile(t, secret, "backup.storage.root="+root)
	before := c.Run(list)
	fixture.Check(t, os.RemoveAll(disks))
	fixture.Check(t, os.CopyFS(disks, os.DirFS(saved)))
	b.Restart(t)
	c.Await("backup status", "the backup is paused: this cluster runs on copied")
	takeover := regexp.MustCompile(`configs .*takeover=.*`).FindString(c.Fails("backup status"))
	fixture.Contains(t, takeover, "--bootstrap-server "+c.Bootstrap)
	real.Run(t, time.Minute, exec.Command(real.Binary(t), strings.Fields(takeover)...))
	takeSnapshot(c.User)
	fixture.Equal(t, []string{c.Run(list)}, before)

	// A mistyped secret must not select the only backup that it opens.
	mistyped := []string{secret + "x", "backup.storage.root=" + root}
	takeSnapshot(fixture.Single(t, mistyped...).User)
	c = fixture.Single(t)
	c.Fails("restore --from "+fixture.PropertiesFile(t, mistyped...), "written with another secret")
}

func TestRestoredLinksStayPaused(t *testing.T) {
	old, _, root := single(t)
	source := fixture.Single(t, small()...)
	source.Run("topics create --topic t")
	source.Produce("t", "a=1")
	old.Run("mirror create --name in --topics t --source " + source.Bootstrap)
	old.Read("t", 0)
	takeSnapshot(old.User)
	source.Produce("t", "b=2")

	drill := fixture.Single(t, small()...)
	drill.Fails("restore", "--from")
	drill.Fails("restore --from "+fixture.PropertiesFile(t, secret+"x", "backup.storage.root="+root), "is not the secret")
	fixture.Contains(t, drill.Run("restore --from "+fixture.PropertiesFile(t, secret, "backup.storage.root="+root)), "mirror resume")
	fixture.Contains(t, drill.Output("mirror status --name in"), "paused")
	drill.Await("status", "The cluster is healthy")
	fixture.Equal(t, drill.Read("t", 0), "0:a=1")
	drill.Run("mirror resume --name in")
	drill.Await("get-offsets --topic t", "t:0:2")
	drill.Await("mirror status --name in", "The recovery point is")
}
