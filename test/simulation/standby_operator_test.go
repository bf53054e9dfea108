package simulation

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A rehearsal is a list of lines. Each is a step of docs/operate/copies/standby.md, such as "drill", or a
// change that an operator makes between two steps, such as "trim primary orders".
type rehearsal struct {
	seed  uint64 // odd seeds have consistent links, and every eighth seed has three brokers in each cluster
	lines []string
}

// TestARandomOperatorOfAStandby changes both clusters at random between the manual's steps. Afterwards
// the operator does only what the commands print, and a ledger checks what they have claimed.
//
//race:off repeats the scripted cases with further seeds
func TestARandomOperatorOfAStandby(t *testing.T) {
	s := readSettings(t)
	seeds := 4
	if s.limit > 0 {
		seeds = math.MaxInt
	}
	seeds = setting(t, "OPERATOR_SEEDS", seeds, strconv.Atoi)
	shrinks := setting(t, "SHRINK", true, strconv.ParseBool)
	began := time.Now()
	ran, failed := 0, 0
	for ; ran < seeds && failed < s.failures && (s.limit == 0 || time.Since(began) < s.limit); ran++ {
		r := randomRehearsal(uint64(s.first + ran))
		outcome := r.run(t)
		if outcome.rule == "" {
			continue
		}
		failed++
		if shrinks {
			r, outcome = r.shrink(t, outcome)
		}
		t.Errorf("seed %d violates %s: %s\nlines: %s\n%s\nrepeat: BARNABAS_SIMULATION_FIRST_SEED=%[1]d "+
			"BARNABAS_SIMULATION_OPERATOR_SEEDS=1 go test ./test/simulation -run '^%[6]s$'",
			r.seed, outcome.rule, outcome.detail, strings.Join(r.lines, "; "), outcome.transcript, t.Name())
	}
	fmt.Printf("random operator: %d seeds from %d, %d failed\n", ran, s.first, failed)
}

//race:off has one actor, and TestTheBankOnAStandby runs the same code amid faults
func TestChangesBetweenTheStepsOfAStandby(t *testing.T) {
	const (
		drill    = "drill; end-drill; "
		failback = "return; follow; promote; protect"
		outage   = "outage; failover; " + failback
	)
	for _, c := range []struct{ name, lines, printed, absent string }{
		{
			name:  "nothing changes",
			lines: "work primary billing; wait; drill; write standby orders; work standby billing; end-drill; " + outage,
			absent: "to follow the source,|link creates|would keep|not at this point|only here|" +
				"be compared|been compared|\n  topic |Steps that|--reset-offsets",
		},
		{
			name: "the primary deletes records that a group has yet to read",
			lines: "work primary billing; write primary orders; wait; outage; failover; return; trim primary orders; " +
				"follow-unread; promote; protect",
			printed: "changed nothing|group billing has yet to read|topics --delete",
		},
		{
			name:    "the primary deletes records that all groups have read",
			lines:   "work primary billing; wait; outage; failover; return; trim primary orders; follow-unread; promote",
			printed: "without the oldest records",
		},
		{
			name:    "a topic is restored with older records",
			lines:   "trim primary orders; write primary orders; wait; restore primary orders; " + outage,
			printed: "topics --delete",
		},
		{
			name:    "a topic is restored with records that were never copied",
			lines:   "drill; write primary orders; trim primary orders; write primary orders; end-drill; restore primary orders",
			printed: "deleted before they were copied",
		},
		{
			name: "a topic is copied again after the primary has lowered its retention",
			lines: "outage; failover; return; follow; promote; configure primary orders retention.ms=86400000; " +
				"trim standby orders; protect; " + outage,
			printed: "topics --delete",
		},
		{name: "access is revoked during a drill", lines: "drill; revoke primary; end-drill; " + outage, absent: "acls --remove"},
		{name: "access is revoked during an outage", lines: "outage; failover; revoke standby; " + failback, printed: "acls --remove"},
		{name: "access is revoked before a failback", lines: "outage; failover; return; revoke primary; follow; promote"},
		{name: "a share group has no offsets yet", lines: "hire primary workers; wait; " + outage, printed: "share.auto.offset.reset"},
		{name: "a job runs only in a drill", lines: "drill; work standby audit; end-drill-unread; " + outage, printed: "--reset-offsets"},
		{
			name: "a share group reads another partition in a drill",
			lines: "hire primary workers; work-once primary workers; wait; drill; work standby workers; end-drill-unread; " +
				"outage; restart standby; failover",
			printed: "share-groups --reset-offsets",
		},
		{
			name:  "a job's drill is followed by one that writes nothing",
			lines: "drill; work standby audit; end-drill-unread; empty-drill; wait; outage; failover",
		},
		{
			name:  "a share group's drill is followed by one that writes nothing",
			lines: "hire primary workers; wait; drill; work standby workers; end-drill-unread; empty-drill; wait; outage; failover",
		},
		{name: "retention is lowered after a drill", lines: drill + "configure primary orders retention.ms=86400000; wait; " + outage},
		{name: "compaction begins after a drill", lines: drill + "configure primary orders cleanup.policy=compact; wait; " + outage},
		{
			name:  "both clusters get a retention at once",
			lines: "configure primary orders retention.ms=2592000000; configure standby orders retention.ms=-1; " + drill + outage,
		},
		{name: "a topic is deleted during an outage", lines: "outage; failover; delete standby; " + failback, printed: "topic extra"},
		{name: "a topic is deleted in both clusters", lines: "retire primary"},
		{name: "a name is used again after the last cut", lines: "reuse primary; outage; failover", printed: "extra-0: 2 offsets"},
		{name: "a worker runs during a failover", lines: "tail standby; outage; failover", absent: "beyond the end"},
		{
			name:    "each step is taken topic by topic",
			lines:   "drill-by-topic; end-drill-by-topic; outage; failover; return; follow-by-topic; promote-by-topic; protect",
			printed: "left it out",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			outcome := rehearsal{1, strings.Split(c.lines, "; ")}.run(t)
			if outcome.rule != "" {
				t.Errorf("violates %s: %s", outcome.rule, outcome.detail)
			}
			for text := range strings.SplitSeq(c.printed, "|") {
				if !strings.Contains(outcome.printed, text) {
					t.Errorf("no command printed %q", text)
				}
			}
			for text := range strings.SplitSeq(c.absent, "|") {
				if text != "" && strings.Contains(outcome.printed, text) {
					t.Errorf("a command printed %q", text)
				}
			}
			if t.Failed() {
				t.Log(outcome.transcript)
			}
		})
	}
}

// With this seed, the pause arrives while a sync waits for the source.
//
//race:off has one actor, and TestTheBankOnAStandby runs the same code amid faults
func TestAPauseDuringASyncDoesNotLoseTheSource(t *testing.T) {
	outcome := rehearsal{539035198, []string{"write primary refunds", "pause standby", "grant primary", "drill"}}.run(t)
	if outcome.rule != "" || strings.Contains(outcome.printed, "If the source is lost") {
		t.Errorf("violated rule = %q (%s), want none, and no advice on a lost source:\n%s", outcome.rule, outcome.detail, outcome.transcript)
	}
}

func randomRehearsal(seed uint64) rehearsal {
	rng := newRandom(seed)
	var steps []string
	someWay := func(step string, suffixes ...string) string {
		return step + pick(rng, append(suffixes, "", "", "-by-topic")...)
	}
	for range 1 + rng.IntN(2) {
		for range rng.IntN(3) {
			steps = append(steps, someWay("drill"), someWay("end-drill", "-unread", "-unread"))
		}
		steps = append(steps, "outage", someWay("failover"), "return",
			someWay("follow", "-unread", "-unread"), someWay("promote"), someWay("protect"))
	}
	r := rehearsal{seed: seed}
	for _, step := range steps {
		for range rng.IntN(7) {
			r.lines = append(r.lines, randomChange(rng))
		}
		r.lines = append(r.lines, step)
	}
	return r
}

func randomChange(rng *random) string {
	topic := pick(rng, inputTopics...)
	job := pick(rng, "billing", "audit", shareJob)
	config := pick(rng, "retention.ms=86400000", "retention.ms=2592000000", "retention.ms=-1",
		"cleanup.policy=compact", "cleanup.policy=delete", "max.message.bytes=2000000")
	change := pick(rng, "write * "+topic, "write * "+topic, "work * "+job, "work * "+job, "work-once * "+job,
		"trim * "+topic, "configure * "+topic+" "+config, "grant *", "revoke *", "hire * "+shareJob,
		"delete *", "retire *", "reuse *", "restore * "+topic, "restart *", "pause *", "tail *", "wait")
	return strings.Replace(change, "*", pick(rng, "primary", "standby"), 1)
}

// rehearsalOutcome has an empty rule if the rehearsal violated none.
type rehearsalOutcome struct {
	rule, detail string
	printed      string // by the mirror commands
	transcript   string
}

func (r rehearsal) run(t *testing.T) (outcome rehearsalOutcome) {
	synctest.Test(t, func(*testing.T) { outcome = rehearse(r) })
	return outcome
}

// shrink drops each change without which the rehearsal still violates the same rule.
func (r rehearsal) shrink(t *testing.T, outcome rehearsalOutcome) (rehearsal, rehearsalOutcome) {
	for i, v := range slices.Backward(r.lines) {
		isStep := !strings.Contains(v, " ") && v != "wait"
		if isStep && i < len(r.lines)-1 { // the later steps depend on it
			continue
		}
		shorter := rehearsal{r.seed, slices.Delete(slices.Clone(r.lines), i, i+1)}
		next := shorter.run(t)
		if next.rule == outcome.rule {
			r, outcome = shorter, next
		}
	}
	return r, outcome
}
