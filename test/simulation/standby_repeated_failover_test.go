package simulation

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// These rehearsals depend on what an earlier step has left behind, or on how long ago that was.

const (
	plainLinks      = 2
	consistentLinks = 1
	threeBrokers    = 7
)

func rehearseScript(t *testing.T, seed uint64, lines string, script func(*regions)) {
	synctest.Test(t, func(t *testing.T) {
		if outcome := rehearse(rehearsal{seed, strings.Split(lines, "; ")}, script); outcome.rule != "" {
			t.Errorf("seed %d violates %s: %s\n%s", seed, outcome.rule, outcome.detail, outcome.transcript)
		}
	})
}

// succeeds runs a command once, which must print all of the parts.
func (x *regions) succeeds(c *region, line string, parts ...string) string {
	output, err := x.run(c, line)
	if err != nil {
		x.violate("reports", "%s failed, want a success: %s", line, output)
	}
	return x.printedAll(output, parts)
}

func (x *regions) fails(c *region, line string, parts ...string) string {
	output, err := x.run(c, line)
	if err == nil {
		x.violate("reports", "%s succeeded, want a failure", line)
	}
	return x.printedAll(output, parts)
}

func (x *regions) printedAll(output string, parts []string) string {
	for _, part := range parts {
		if !strings.Contains(output, part) {
			x.violate("reports", "the output lacks %q:\n%s", part, output)
		}
	}
	return output
}

//race:off has one actor
func TestAFailoverAfterAForgottenDrillFails(t *testing.T) {
	const failover = "mirror failover --name primary"
	for _, seed := range []uint64{plainLinks, consistentLinks} {
		rehearseScript(t, seed, "drill; write primary orders; wait; outage", func(x *regions) {
			x.succeeds(x.standby, "mirror status", "if this was a drill")
			x.succeeds(x.standby, failover, "changed nothing", "repeats the report of the failover of 20")
			x.fails(x.standby, failover+" --max-age 5s", "changed nothing", "mirror follow")

			wait(x.ctx, 5*time.Minute)
			for _, options := range []string{"", " --latest", " --dry-run", " --topics orders"} {
				x.fails(x.standby, failover+options, "changed nothing", "--max-age 15m0s")
			}
			x.fails(x.standby, "mirror promote --name primary", "changed nothing")
			x.succeeds(x.standby, failover+" --max-age 15m0s", "repeats the report")
			x.succeeds(x.standby, "mirror delete --name primary")
		})
	}
}

//race:off has one actor
func TestAFailoverTellsAForgottenTopicFromAnEarlierStage(t *testing.T) {
	const failover = "mirror failover --name primary"
	rehearseScript(t, plainLinks, "wait", func(x *regions) {
		x.succeeds(x.standby, failover+" --topics orders")
		x.step("wait")
		x.step("outage")
		x.step("wait")
		x.succeeds(x.standby, failover+" --topics refunds")
		wait(x.ctx, 6*time.Minute)
		x.fails(x.standby, failover, "written at the source since then: orders\n")
	})
}

//race:off has one actor
func TestAFailbackCanLeavePurgedRecordsBehind(t *testing.T) {
	const lines = "work primary billing; write primary orders; wait; drill; end-drill; trim primary orders; wait; " +
		"outage; failover; return; follow-unread"
	const promote = "mirror promote --name standby --quiet-period 1s --timeout 15s"
	rehearseScript(t, plainLinks, lines, func(x *regions) {
		report := x.fails(x.primary, promote, "purged here", "retention deleted", "skips 4 unread offsets", "on purpose then return")
		x.succeeds(x.primary, printedStep.FindStringSubmatch(report)[2])
		x.succeeds(x.primary, promote, "without the oldest records")
		if records := x.read(x.primary, "orders"); len(records) > 0 {
			x.violate("records", "the primary has %d purged records, want 0", len(records))
		}
	})
}

//race:off has one actor
func TestAQuietCompactedTopicIsBehindOnlySinceTheFailover(t *testing.T) {
	for _, c := range []struct {
		name   string
		drill  bool
		outage time.Duration
		change string // at the source, meanwhile
		stops  bool
	}{
		{name: "a short outage", outage: 7 * time.Second},
		{name: "a short drill", outage: 7 * time.Second, drill: true},
		{name: "a long outage", outage: 70 * time.Second, stops: true},
		{name: "a long drill", outage: 70 * time.Second, drill: true, stops: true},
		{name: "a lowered retention", outage: 7 * time.Second, change: "delete.retention.ms=5000", stops: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			rehearseScript(t, plainLinks, "wait", func(x *regions) {
				x.must(x.primary, "topics --create --topic table --partitions 1 --config cleanup.policy=compact "+
					"--config delete.retention.ms=50000 --config segment.ms=1 --config min.cleanable.dirty.ratio=0")
				x.send(x.primary, []kgo.Record{{Topic: "table", Value: []byte("old"), Timestamp: time.Now().Add(-time.Hour)}})
				x.step("wait")
				x.step("failover")

				source := x.standby
				if c.drill {
					source = x.primary
				}
				if c.change != "" {
					x.must(source, "configs --alter --topic table --add-config "+c.change)
				}
				x.retry(func() error {
					x.send(source, []kgo.Record{{Topic: "table", Value: []byte("new")}})
					if x.read(source, "table")[1].Offset == 1 {
						return errors.New("the first update is not compacted")
					}
					return nil
				})
				wait(x.ctx, c.outage)

				x.follow(source.other, "follow --truncate", false)
				x.step("wait")
				if c.stops {
					status := x.fails(source.other, "mirror status", "may have missed tombstones")
					_, choices, _ := strings.Cut(status, "To copy the stopped partitions again")
					_, first, _ := strings.Cut(choices, "barnabas ")
					first, _, _ = strings.Cut(first, "\n")
					x.succeeds(source.other, first)
					x.step("wait")
				}
				if missing := x.onlyIn(source, "table"); len(missing) > 0 {
					x.violate("records", "%d updates are missing, want 0", len(missing))
				}
			})
		})
	}
}

//race:off has one actor
func TestPinsStayWhileABrokersDefaultsAreUnknown(t *testing.T) {
	rehearseScript(t, threeBrokers, "wait", func(x *regions) {
		x.standby.w.shutDown(x.standby.w.machines[2])
		x.step("wait")
		x.succeeds(x.standby, "mirror failover --name primary", "retention.ms=604800000: extra")
		x.succeeds(x.standby, "configs --describe --topic orders", "retention.ms=604800000")
	})
}

//race:off has one actor
func TestAFailoverSummarizesIdlePartitions(t *testing.T) {
	const partitions = 60
	rehearseScript(t, plainLinks, "wait", func(x *regions) {
		x.must(x.primary, fmt.Sprintf("topics --create --topic idle --partitions %d", partitions))
		x.step("wait")
		report := x.succeeds(x.standby, "mirror failover --name primary", "68 partitions that had caught up")
		if lines := strings.Count(report, "\n"); lines >= partitions {
			x.violate("reports", "the report has %d lines, want fewer than %d", lines, partitions)
		}
	})
}
