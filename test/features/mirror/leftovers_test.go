//go:build interop

package mirror

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// pair is two clusters with authorizers. Each case has a link of its own between them.
type pair struct {
	from, to fixture.User
	keeper   string // the destination's
}

//tier:release runs a cluster for a rarer case
func TestWhatDeletedTopicsLeaveBehind(t *testing.T) {
	t.Parallel()
	from, _ := single(t, authorizer...)
	to, node := single(t, authorizer...)
	p := pair{from, to, node.Keeper}
	p.createLinks()
	p.runLeftoverCases(t)
}

//tier:release repeats the cases on six nodes
func TestWhatDeletedTopicsLeaveBehindWithANodeDown(t *testing.T) {
	t.Parallel()
	properties := append(with(authorizer...), "default.replication.factor=2")
	source := fixture.Start(t, 3, fixture.With(properties...))
	destination := fixture.Start(t, 3, fixture.With(properties...))
	survivors := func(c *fixture.Cluster) fixture.User { return connect(t, c.Node(1).Addr, c.Node(2).Addr) }
	pair{from: survivors(source), to: survivors(destination)}.createLinks()

	source.Node(3).Kill()
	destination.Node(3).Kill()
	p := pair{survivors(source), survivors(destination), destination.Node(1).Keeper}
	p.from.AwaitLiveBrokers(2)
	p.to.AwaitLiveBrokers(2)
	p.runLeftoverCases(t)
}

func (p pair) createLinks() {
	p.from.Succeeds(setCutInterval + "200")
	for topic := range strings.FieldsSeq("moved-first moved-last drill-old drill-other replaced emptied cut-again cut-debits cut-credits") {
		p.from.CreateTopic(topic, 1)
	}

	for _, name := range []string{"moved", "drill", "replaced", "emptied"} {
		createLink(p.to, name, p.from, "--acls")
	}
	p.to.Await("mirror create cut --consistent --topics cut.* --source "+p.from.Bootstrap, "is mirroring")
}

func (p pair) runLeftoverCases(t *testing.T) {
	for name, run := range map[string]func(pair){
		"a Deny is lifted after a promotion": pair.liftDeniesAfterAPromotion,
		"a name is used again after a drill": pair.reuseANameAfterADrill,
		"a replaced topic fails over":        pair.failOverAReplacedTopic,
		"all topics are deleted":             pair.deleteAllTopics,
		"a name is used again after the cut": pair.reuseANameAfterTheCut,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(pair{p.from.In(t), p.to.In(t), p.keeper})
		})
	}
}

// takeStep runs the command of the printed step that has a warning.
func (p pair) takeStep(report, warning string) {
	p.to.T().Helper()
	match := regexp.MustCompile(regexp.QuoteMeta(warning) + `.*\n +barnabas (.*) --bootstrap-server`).FindStringSubmatch(report)
	if match == nil {
		p.to.T().Fatalf("no step says %q in:\n%s", warning, report)
	}
	p.to.Succeeds(strings.ReplaceAll(match[1], "'", ""))
}

func (p pair) awaitNoZnode(topic string) {
	t := p.to.T()
	t.Helper()
	p.to.Eventually(func() error {
		listed := real.Run(t, patience, exec.Command(real.Binary(t), "zookeeper-shell", p.keeper, "ls", "/barnabas_mirror/topics"))
		return expect("a znode of "+topic+" in "+listed, strings.Contains(listed, topic), false)
	})
}

func (p pair) liftDeniesAfterAPromotion() {
	const (
		denies  = " --deny-principal User:eve --operation Write --operation Read --topic moved --resource-pattern-type prefixed"
		list    = "acls --list --topic moved-first --resource-pattern-type match"
		warning = "User:eve could then read topic moved-first"
	)
	promoteLink(p.to, "moved", "--topics moved-first")
	p.from.Succeeds("topics --delete --topic moved-first")

	p.from.Succeeds("acls --add" + denies)
	p.to.Await(list, "WRITE", "READ")
	p.from.Succeeds("acls --remove --force" + denies)
	p.to.AwaitGone(list, "WRITE")
	p.to.Await("mirror status moved", "DENY User:eve from * to READ TOPIC:LITERAL:moved-first", warning)

	fixture.Check(p.to.T(), contains(promoteLink(p.to, "moved"), warning))
	p.takeStep(p.to.Succeeds("mirror status moved"), warning)
	p.to.AwaitGone(list, "DENY")
	p.to.AwaitGone("mirror status moved", "User:eve")
}

func (p pair) reuseANameAfterADrill() {
	const (
		denies  = " --deny-principal User:bob --operation Write --operation All --topic drill-old"
		list    = "acls --list --topic drill-old"
		warning = "User:bob could then read topic drill-old"
	)
	p.from.Succeeds("acls --add" + denies)
	p.to.Await(list, "WRITE", "ALL")
	p.from.Succeeds("topics --delete --topic drill-old")
	p.to.Await("mirror status drill", "source-deleted")
	p.from.Succeeds("acls --remove --force" + denies)
	p.to.AwaitGone(list, "WRITE")
	p.to.Await("mirror status drill", "stays to protect")

	p.to.Succeeds("mirror failover drill", warning)
	p.to.Succeeds("mirror follow drill --truncate")
	p.to.Succeeds("topics --delete --topic drill-old")
	p.from.CreateTopic("drill-old", 1)
	writeBatches(p.from, "drill-old", "new")
	awaitValues(p.to, "drill-old", "new")

	p.takeStep(p.to.Succeeds("mirror failover drill"), warning)
	p.to.AwaitGone(list, "DENY")
}

func (p pair) failOverAReplacedTopic() {
	p.from.Succeeds("topics --delete --topic replaced")
	p.to.Await("mirror status replaced", "source-deleted")
	p.from.CreateTopic("replaced", 1)
	p.from.Succeeds("acls --add --allow-principal User:app --operation Read --topic replaced")

	status := p.to.Await("mirror status replaced", "it would open the copy")
	fixture.Check(p.to.T(), expect("a step before the failover in "+status, strings.Contains(status, "acls --add"), false))
	p.takeStep(p.to.Succeeds("mirror failover replaced"), "User:app could then read topic replaced")
	p.to.Await("acls --list --topic replaced", "User:app")
}

func (p pair) deleteAllTopics() {
	const promote = "mirror promote emptied --timeout 1h"
	p.from.Succeeds("topics --delete --topic emptied")
	p.to.Await("mirror status emptied", "source-deleted")
	p.to.Fails(promote, "changed nothing", "mirror failover --latest --name emptied")

	p.to.Succeeds("topics --delete --topic emptied")
	p.awaitNoZnode("emptied")
	p.to.Succeeds(promote+" --quiet-period 100ms", "finished")
	p.to.Succeeds("mirror delete --name emptied")
}

func (p pair) reuseANameAfterTheCut() {
	t := p.to.T()
	p.from.Succeeds("topics --delete --topic cut-again")
	p.to.Await("mirror status cut", "source-deleted")
	p.to.Succeeds("topics --delete --topic cut-again")
	p.awaitNoZnode("cut-again")

	// The commit arrives with a recovery point from after the deletions, which stays the last.
	writeBatches(p.from, "cut-debits", "before")
	commit(p.from, "g", "cut-debits", 1)
	p.to.AwaitCommitted("g", "cut-debits", 1)
	p.from.Succeeds(setCutInterval + "0")
	p.to.Await("mirror status cut", "the source takes no cuts")

	p.from.CreateTopic("cut-again", 1)
	producer := p.from.Client(kgo.TransactionalID("cut"))
	fixture.Check(t, producer.BeginTransaction())
	for _, topic := range []string{"cut-again", "cut-debits", "cut-credits"} {
		fixture.Check(t, producer.ProduceSync(p.from.Context(), &kgo.Record{Topic: topic, Value: []byte("after")}).FirstErr())
	}
	fixture.Check(t, producer.EndTransaction(p.from.Context(), kgo.TryCommit))
	awaitValues(p.to, "cut-again", "after")

	p.to.Succeeds("mirror failover cut", "went back to the cut")
	awaitValues(p.to, "cut-again", "")
	awaitValues(p.to, "cut-debits", "before")
	awaitValues(p.to, "cut-credits", "")
}
