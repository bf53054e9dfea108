//go:build interop

package runbooks

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func backupProperties(t *testing.T) []string {
	return []string{"backup.storage.root=" + t.TempDir(), "backup.encryption.secret=0123456789abcdef"}
}

// firstChoice returns the first option that a rejected restore offers, which the pages say to take.
func firstChoice(output string) string {
	return regexp.MustCompile(`--(topic-id|backup)=\S+`).FindString(output)
}

// interruptRestore kills a restore once it has begun, and lets the brokers finish it.
func interruptRestore(u fixture.User, options, link string) {
	p := real.Start(u.T(), "restore", u.Command("restore "+options))
	real.Until(u.T(), patience, "the restore to begin", func() bool { return strings.Contains(p.Output(), "Restoring") })
	p.Kill()
	u.Await("mirror status --name "+link, "is finished")
}

func TestADeletedTopic(t *testing.T) {
	r := newReader(t, 1, fixture.With(backupProperties(t)...))
	deleteTopic := func(name string) {
		r.Run("topics delete --topic " + name)
		r.AwaitGone("topics list", name)
	}

	var choice string
	r.repeat(procedure{
		sampled: true,
		fault: func() {
			r.Run("backup now")
			deleteTopic("orders")
			if len(r.ledger) > 0 {
				choices := r.Await("restore --topic orders", "several topics")
				fixture.Contains(t, choices, "first backed up at", "restored from", "not from a restore")
				choice = firstChoice(choices)
			}
		},
		abandon: func() {
			interruptRestore(r.User, "--topic orders "+choice, "restore-orders")
			r.Produce("orders", "mistake=1")
			deleteTopic("orders")
		},
		steps: func() {
			r.addresses = strings.NewReplacer("restore --topic orders", "restore --topic orders "+choice)
			r.follow("deleted-topic.md")
			fixture.Equal(t, r.Read("orders-restored", 0), r.Read("orders", 0)...)
			deleteTopic("orders-restored")
		},
	})
}

// Each new cluster backs up to the same store, and is lost in the next round.
func TestALostRegion(t *testing.T) {
	store := backupProperties(t)
	r := newReader(t, 1, fixture.With(store...))
	r.shell("cp " + fixture.PropertiesFile(t, store...) + " backup.properties")
	r.Run("configs alter --broker-defaults --add-config log.retention.ms=86400000,message.max.bytes=2000000")
	r.Run("configs alter --client app --add-config producer_byte_rate=1000000")
	r.Run("users create app --consume orders --group billing --out " + filepath.Join(r.dir, "app"))

	newCluster := func() *fixture.Secured {
		return fixture.Init(t, 1, fixture.With("balance.disk.limit.percent=100"), fixture.With(store...))
	}
	r.actions["new cluster"] = func() {
		r.Secured = newCluster()
		r.shell(fmt.Sprintf("ln -sfn %s new-cluster", r.Out))
	}

	var name string
	r.repeat(procedure{
		sampled: true,
		fault: func() {
			name = regexp.MustCompile(`\S+\.\d{8}T\d{6}Z`).FindString(r.Run("backup now"))
			r.Destroy(r.Nodes...)
		},
		abandon: func() {
			drill := newCluster()
			interruptRestore(drill.User, "--backup="+name, "restore")
			drill.Produce("orders", "mistake=1")
			drill.Run("backup now")
			drill.Succeeds("backup list", "restored from "+name)
			drill.Destroy(drill.Nodes...)
		},
		steps: func() {
			if len(r.ledger) > 0 {
				r.addresses = strings.NewReplacer("restore --from", "restore --backup="+name+" --from")
			}
			r.followPart("lost-region.md", "## From the backup", "")
		},
	})
}
