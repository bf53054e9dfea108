package simulation

import (
	"strings"
	"testing"
	"time"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/protocol/command"

	"github.com/twmb/franz-go/pkg/kgo"
)

// These rehearsals are about links that were created with neither --consistent nor --without-cuts.

const (
	hasRecoveryPoint = "The recovery point is"
	mayTear          = "a transaction may survive in part"
)

// replaceLink replaces the rehearsal's link by a default one, named own, for a topic of that name.
func (x *regions) replaceLink() (report string) {
	x.must(x.standby, "mirror delete --name primary")
	x.must(x.primary, "topics --create --partitions 1 --topic own")
	return x.must(x.standby, "mirror create --name own --topics own --acls --source "+x.standby.source)
}

func (x *regions) statusAfter(delay time.Duration, parts ...string) {
	wait(x.ctx, delay)
	x.succeeds(x.standby, "mirror status --name own", parts...)
}

//race:off has one actor
func TestADefaultLinkFollowsCutsWhileItsSourceTakesThem(t *testing.T) {
	rehearseScript(t, plainLinks, "wait", func(x *regions) {
		x.must(x.primary, setCutInterval+"0")
		wait(x.ctx, time.Second)
		x.printedAll(x.replaceLink(), []string{"follows no cuts", "mirror.cut.interval.ms is 0", "may therefore keep part of a transaction"})

		x.must(x.primary, setCutInterval+"2000")
		x.statusAfter(90*time.Second, hasRecoveryPoint)
		x.must(x.primary, setCutInterval+"0")
		x.statusAfter(10*time.Second, "follows no cuts")

		x.fails(x.standby, "mirror failover --name own --max-age 1h", "changed nothing", "follows no cuts")
		x.succeeds(x.standby, "mirror failover --name own --dry-run", mayTear)
		x.succeeds(x.standby, "mirror failover --name own", "went back to no cut", mayTear)
	})
}

//race:off has one actor
func TestADefaultLinkOutlastsAnOutageAndCanGiveUpItsCuts(t *testing.T) {
	rehearseScript(t, plainLinks, "wait", func(x *regions) {
		x.replaceLink()
		x.statusAfter(10*time.Second, hasRecoveryPoint)
		x.step("outage")
		wait(x.ctx, 10*time.Minute)
		x.succeeds(x.standby, "mirror failover --name own --dry-run", "s old) set aside (none at present)")
		x.step("return")

		// Only --max-age limits the age of the cut.
		x.must(x.standby, "mirror pause --name own")
		wait(x.ctx, 10*time.Minute)
		x.fails(x.standby, "mirror failover --name own --max-age 5m", "changed nothing", "--max-age is 5m0s")
		x.succeeds(x.standby, "mirror failover --name own --dry-run", "the last complete cut (20m", "set aside (none at present)")
		x.succeeds(x.standby, "mirror failover --name own", "went back to the cut of")

		x.must(x.standby, "mirror follow --name own")
		x.statusAfter(10*time.Second, hasRecoveryPoint)
		x.must(x.standby, "mirror update --name own --without-cuts")
		x.must(x.standby, "mirror failover --name own")
		x.must(x.standby, "mirror follow --name own")
		wait(x.ctx, 90*time.Second)
		if status := x.must(x.standby, "mirror status --name own"); strings.Contains(status, hasRecoveryPoint) {
			x.violate("reports", "a link has cuts again after --without-cuts and follow:\n%s", status)
		}
	})
}

//race:off has one actor
func TestADefaultLinkGoesBackToAnOldPointOnlyIfItsAgeIsAccepted(t *testing.T) {
	rehearseScript(t, plainLinks, "wait", func(x *regions) {
		x.replaceLink()
		x.stallPointAndWrite()

		x.fails(x.standby, "mirror failover --name own --dry-run", "the last complete cut (10m", "(2 records at present)", "--max-age 20m0s goes back")
		x.succeeds(x.standby, "mirror failover --name own --dry-run --max-age 20m", "(2 records at present)")
		x.fails(x.standby, "mirror failover --name own", "changed nothing", "`--max-age 20m0s` goes back to it", "--latest")
		x.succeeds(x.standby, "get-offsets --topic own", "own:0:2")
		x.succeeds(x.standby, "mirror failover --name own --max-age 20m", "went back to the cut of", "own-0: 2 offsets")
		wait(x.ctx, time.Minute)
		x.succeeds(x.standby, "status", "keeps files of truncated records (1)")
	})
}

//race:off has one actor
func TestThePromotionOfADefaultLinkKeepsWhatIsAfterItsPoint(t *testing.T) {
	rehearseScript(t, plainLinks, "wait", func(x *regions) {
		x.replaceLink()
		x.stallPointAndWrite()
		x.must(x.primary, "consumer-groups --reset-offsets --group reader --topic own --to-offset 1 --execute")

		x.must(x.standby, "mirror promote --name own")
		x.succeeds(x.standby, "get-offsets --topic own", "own:0:2")
		x.succeeds(x.standby, "consumer-groups --reset-offsets --group reader --topic own --to-current --export", "own,0,1")
	})
}

//race:off has one actor
func TestADefaultLinkWithoutTransactionsKeepsTheRecordsAfterItsPoint(t *testing.T) {
	for _, stall := range []time.Duration{time.Minute, 10 * time.Minute} {
		rehearseScript(t, plainLinks, "wait", func(x *regions) {
			x.replaceLink()
			x.must(x.primary, setCutInterval+"3600000")
			x.send(x.primary, []kgo.Record{{Topic: "own"}, {Topic: "own"}, {Topic: "own"}})
			x.must(x.primary, "consumer-groups --reset-offsets --group reader --topic own --to-offset 2 --execute")
			wait(x.ctx, stall)
			x.step("outage")

			x.succeeds(x.standby, "mirror failover --name own --dry-run --max-age 20m", "set aside (3 records at present)")
			x.succeeds(x.standby, "mirror failover --name own --dry-run", "writable, with the records that have arrived")
			x.succeeds(x.standby, "mirror failover --name own", "kept all records that had arrived, because the topics have no transactions")
			x.succeeds(x.standby, "get-offsets --topic own", "own:0:3")
			x.succeeds(x.standby, "consumer-groups --reset-offsets --group reader --topic own --to-current --export", "own,0,2")
		})
	}
}

// The topic input has no transaction itself. Its offsets must match the output in own, whichever topic fails over first.
//
//race:off has one actor
func TestTheInputOfTransactionsGoesBackWithTheirOutput(t *testing.T) {
	for _, order := range [][]string{{"input", "own"}, {"own", "input"}} {
		rehearseScript(t, plainLinks, "wait", func(x *regions) {
			x.replaceLink()
			x.must(x.primary, "topics --create --partitions 1 --topic input")
			x.must(x.standby, "mirror update --name own --topics own,input")
			wait(x.ctx, 20*time.Second)
			x.must(x.primary, setCutInterval+"3600000")
			wait(x.ctx, 5*time.Second)
			x.send(x.primary, []kgo.Record{{Topic: "input"}})
			x.countTransactions(0)
			wait(x.ctx, time.Minute)
			x.step("outage")

			for _, topic := range order {
				x.succeeds(x.standby, "mirror failover --name own --topics "+topic, "went back to the cut of")
				x.succeeds(x.standby, "get-offsets --topic "+topic, topic+":0:0")
			}
		})
	}
}

//race:off has one actor
func TestADefaultLinkKeepsNoRecordsForTransactionsThatItsLogsHaveForgotten(t *testing.T) {
	rehearseScript(t, plainLinks, "wait", func(x *regions) {
		x.must(x.standby, "configs --alter --entity-type brokers --entity-default --add-config producer.id.expiration.ms=60000")
		x.replaceLink()
		x.stallPointAndWrite()
		wait(x.ctx, 15*time.Minute)

		x.fails(x.standby, "mirror failover --name own", "changed nothing", "--latest")
	})
}

// stallPointAndWrite leaves the link with a record and its commit marker after a point that is ten minutes old.
// The point is the cut that `mirror create` has waited for.
func (x *regions) stallPointAndWrite() {
	x.must(x.primary, setCutInterval+"3600000")
	x.countTransactions(0)
	wait(x.ctx, 10*time.Minute)
}

//race:off has one actor
func TestASourceTakesCutsOnlyWhileALinkAsks(t *testing.T) {
	rehearseScript(t, plainLinks, "wait", func(x *regions) {
		expectCut := func(when string, wanted func(plan.SourceCut) bool) {
			var c plan.SourceCut
			if err := command.Call(x.ctx, x.primary.toController, "mirror.cut", "", &c); err != nil || !wanted(c) {
				x.violate("reports", "%s: cut %q of age %v, error %v", when, c.ID, c.Age, err)
			}
		}
		expectCut("before any request, want no cut", func(c plan.SourceCut) bool { return c.ID == "" })

		x.replaceLink()
		wait(x.ctx, 20*time.Second)
		expectCut("with a link, want a new cut", func(c plan.SourceCut) bool { return c.ID != "" && c.Age < 4*time.Second })

		x.must(x.standby, "mirror delete --name own")
		wait(x.ctx, time.Minute)
		expectCut("a minute after the link, want an old cut", func(c plan.SourceCut) bool { return c.Age > 50*time.Second })
	})
}

//race:off counts in virtual time
func TestADefaultLinkCostsItsSourceAtMostATenthOfItsTransactions(t *testing.T) {
	rehearseScript(t, threeBrokers, "wait", func(x *regions) {
		x.replaceLink()
		x.statusAfter(10*time.Second, hasRecoveryPoint)
		with := x.countTransactions(10 * time.Second)
		x.must(x.standby, "mirror delete --name own")
		wait(x.ctx, 5*time.Second)
		without := x.countTransactions(10 * time.Second)

		t.Logf("%d transactions with a link, and %d without", with, without)
		if with*10 < without*9 {
			x.violate("cost", "transactions with a link = %d, want at least 0.9 of %d", with, without)
		}
	})
}

// countTransactions returns how many transactions one producer commits at the primary, one after the other.
func (x *regions) countTransactions(duration time.Duration) (count int) {
	k, err := kgo.NewClient(kgo.SeedBrokers(brokerAddress(1)), kgo.Dialer(x.primary.net.Dial), kgo.DisableClientMetrics(),
		kgo.TransactionalID("count"), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	x.primary.w.must(err)
	defer k.Close()
	transact := func() {
		x.primary.w.must(k.BeginTransaction())
		x.primary.w.must(k.ProduceSync(x.ctx, &kgo.Record{Topic: "own"}).FirstErr())
		x.primary.w.must(k.EndTransaction(x.ctx, kgo.TryCommit))
	}

	transact() // the first one also finds the coordinator
	for began := time.Now(); time.Since(began) < duration; count++ {
		transact()
	}
	return count
}
