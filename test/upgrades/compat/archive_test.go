//go:build interop

package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The directories of an archive. Each has what a release stored, and the ledger of what that release then served.
const (
	stoppedBroker = "stopped" // a broker on its embedded ZooKeeper, after a clean shutdown
	killedBroker  = "killed"  // the same after kill -9
	quorumNode    = "quorum"  // a broker and voter with a queue, a schema, a tiered topic and a backup
)

// Building a release takes longer than all its tests, so CI opens the files that each release once wrote.
// BARNABAS_RECORD=1 writes the archive of a release that has none. An archive never changes.
func TestArchivedDataOpensWhole(t *testing.T) {
	for _, commit := range real.Releases {
		t.Run(commit[:7], func(t *testing.T) {
			t.Parallel()
			archive := filepath.Join("testdata", "releases", commit[:7]+".tar.gz")
			if _, err := os.Stat(archive); err != nil {
				if os.Getenv("BARNABAS_RECORD") == "" {
					t.Fatalf("%v; BARNABAS_RECORD=1 writes it", err)
				}
				writeArchive(t, commit, archive)
			}

			root := t.TempDir()
			real.Run(t, time.Minute, exec.Command("tar", "-xzf", archive, "--no-same-owner", "-C", root))
			for _, name := range []string{stoppedBroker, killedBroker} {
				t.Run(name, func(t *testing.T) { openArchivedBroker(t, commit, filepath.Join(root, name)) })
			}
			if hasQuorum(commit) {
				t.Run(quorumNode, func(t *testing.T) { openArchivedNode(t, commit, filepath.Join(root, quorumNode)) })
			}
		})
	}
}

func hasACLs(commit string) bool { return isSince(commit, real.Release0_2) }

func hasQuorum(commit string) bool { return isSince(commit, real.Release0_3) }

// hasStores reports whether a release has the schema registry, tiered storage and backups.
func hasStores(commit string) bool { return isSince(commit, real.Release0_4) }

func isSince(commit, first string) bool {
	return slices.Index(real.Releases, commit) >= slices.Index(real.Releases, first)
}

// ageless keep the records and offsets of an archive, however old it is.
var ageless = []string{"log.retention.ms=-1", "offsets.retention.minutes=2147483647", "log.roll.ms=4000000000000"}

// smallIndexes keep the preallocated indexes of a killed broker from filling an archive.
const smallIndexes = "log.index.size.max.bytes=1024"

// startBrokerIn starts a broker whose log directory and ZooKeeper are in dir.
func startBrokerIn(t *testing.T, commit, binary, dir string) *real.BarnabasBroker {
	data := filepath.Join(dir, "data")
	properties := slices.Concat(small, ageless, []string{smallIndexes, "log.dirs=" + data, "keeper.dir=" + filepath.Join(dir, "keeper")})
	if hasACLs(commit) {
		properties = append(properties, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
	}

	b := real.BarnabasFrom(t, binary, 1, properties...)
	b.Dir = data
	return b
}

func openArchivedBroker(t *testing.T, commit, dir string) {
	b := startBrokerIn(t, commit, real.Binary(t), dir)
	u := fixture.UserOf(t, b.Addr)
	expectLedger(t, dir, brokerLedger(u, b.Keeper, hasACLs(commit)))

	// The archived transaction is open until its timeout or its successor aborts it.
	successor := u.Client(kgo.TransactionalID("writer"))
	must(t, successor.BeginTransaction())
	u.Send(successor, "txn", 0, "k=continued")
	must(t, successor.EndTransaction(u.Context(), kgo.TryCommit))
	if got := run(t, real.Binary(t), b, consume+"--topic txn --max-messages 2"); got != "committed\ncontinued\n" {
		t.Errorf("committed transactions = %q, want committed and continued", got)
	}
	expectNothingSetAside(t, dir)
}

// newNodeIn returns a node whose log directory and object stores are in dir.
func newNodeIn(t *testing.T, commit, dir string, options ...fixture.Option) *fixture.Cluster {
	options = append(options, fixture.InDir(filepath.Join(dir, "data")), fixture.With(ageless...), fixture.With(smallIndexes))
	if hasStores(commit) {
		options = append(options, fixture.WithRegistry(), fixture.With(backupIn(dir)...), fixture.With("remote.log.storage.system.enable=true",
			"remote.log.manager.task.interval.ms=100", "rsm.config.storage.root="+filepath.Join(dir, "tier")))
	}
	return fixture.New(t, 1, append(options, fixture.With(small...))...)
}

func backupIn(dir string) []string {
	return []string{"backup.encryption.secret=0123456789abcdef", "backup.storage.root=" + filepath.Join(dir, "backup")}
}

func openArchivedNode(t *testing.T, commit, dir string) {
	if hasStores(commit) { // first, so that the backup has nothing of this tree
		restored := fixture.Start(t, 1, fixture.WithRegistry(), fixture.With(ageless...))
		restored.Run("restore --from " + fixture.PropertiesFile(t, backupIn(dir)...))
		expectLedger(t, dir, nodeLedger(t, restored, hasStores(commit)))
		restored.Kill(restored.Nodes...)
	}

	c := newNodeIn(t, commit, dir)
	c.Start(c.Nodes...)
	expectLedger(t, dir, nodeLedger(t, c, hasStores(commit)))
	if got := c.Run("console-share-consumer --topic jobs --group workers --max-messages 1"); got != "waiting\n" {
		t.Errorf("the queue's next job = %q, want waiting", got)
	}
	expectNothingSetAside(t, dir)
}

func expectNothingSetAside(t *testing.T, dir string) {
	t.Helper()
	for _, pattern := range []string{"*/*.cut", "set-aside.*", "*stray"} {
		if files, _ := filepath.Glob(filepath.Join(dir, "data", pattern)); len(files) > 0 {
			t.Errorf("files that were set aside = %v, want none", files)
		}
	}
}

func writeArchive(t *testing.T, commit, archive string) {
	_, binary := real.ReleaseAt(t, commit)
	root := t.TempDir()
	writeBroker(t, commit, binary, filepath.Join(root, stoppedBroker), func(p *real.Process) { p.Stop() })
	writeBroker(t, commit, binary, filepath.Join(root, killedBroker), (*real.Process).Kill)
	if hasQuorum(commit) {
		writeNode(t, commit, binary, filepath.Join(root, quorumNode))
	}

	must(t, os.MkdirAll(filepath.Dir(archive), 0o755))
	real.Run(t, time.Minute, exec.Command("tar", "-czf", archive, "--sparse", "--format=posix", "-C", root, "."))
}

func writeBroker(t *testing.T, commit, binary, dir string, stop func(*real.Process)) {
	must(t, os.Mkdir(dir, 0o755))
	b := startBrokerIn(t, commit, binary, dir)
	populate(t, binary, b)
	if hasACLs(commit) {
		run(t, binary, b, "acls {broker} --add --allow-principal User:alice --operation Write --topic team- --resource-pattern-type prefixed")
		run(t, binary, b, "acls {broker} --add --deny-principal User:alice --operation All --topic team-secret")
	}
	writeLedger(t, dir, brokerLedger(fixture.UserOf(t, b.Addr), b.Keeper, hasACLs(commit)))
	stop(b.Process)
}

func writeNode(t *testing.T, commit, binary, dir string) {
	for _, store := range []string{"backup", "tier"} {
		must(t, os.MkdirAll(filepath.Join(dir, store), 0o755))
	}
	c := newNodeIn(t, commit, dir, fixture.OfRelease(commit))
	c.Start(c.Nodes...)
	released := func(line string) string {
		return real.Run(t, time.Minute, exec.Command(binary, strings.Fields(line+" --bootstrap-server "+c.Bootstrap)...))
	}

	released("topics --create --topic jobs")
	released("configs --alter --entity-type groups --entity-name workers --add-config share.auto.offset.reset=earliest")
	c.Produce("jobs", "k=done")
	released("console-share-consumer --topic jobs --group workers --max-messages 1")
	c.Produce("jobs", "k=waiting")
	c.Commit("readers", "jobs", 0, 1)

	if hasStores(commit) {
		const schema = `{"type":"record","name":"Order","fields":[{"name":"cents","type":"long"}]}`
		file := filepath.Join(t.TempDir(), "order.avsc")
		must(t, os.WriteFile(file, []byte(schema), 0o600))
		c.Run("schemas register --subject orders-value --file " + file)

		c.Run("topics create --topic tiered --config remote.storage.enable=true --config local.retention.bytes=1 --config segment.bytes=1024")
		for i := range 2 {
			c.Produce("tiered", fmt.Sprint(i, "=", strings.Repeat("x", 800)))
			c.Run("backup now")
		}
		c.Await("get-offsets --topic tiered --time earliest-local", "tiered:0:1")
		c.Run("backup now")
	}
	writeLedger(t, dir, nodeLedger(t, c, hasStores(commit)))
	c.Node(1).Stop()
}
