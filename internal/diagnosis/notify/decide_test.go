package notify

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
)

var (
	stalled   = problem.Problem{Code: "group-stalled", Severity: problem.Warning, Resource: problem.Resource{Kind: problem.KindGroup, Name: "g"}}
	behind    = problem.Problem{Code: "partition-under-replicated", Severity: problem.Degraded, Resource: problem.Cluster()}
	offline   = problem.Problem{Code: "partition-offline", Severity: problem.Unavailable, Resource: problem.Topic("t")}
	lost      = problem.Problem{Code: "possible-loss", Severity: problem.Warning, Resource: problem.Topic("t")}
	fullDisk  = problem.Problem{Code: "disk-full", Severity: problem.Degraded, Resource: problem.Node(1)}
	noSession = survey.ZooKeeperDisconnected.New(problem.Node(1), "", problem.Remedy{})
)

// phase is a number of equal checks. Brokers without a report respond, and list nothing.
type phase struct {
	checks  int
	reports []report
	fails   bool // the receiver
}

func quiet(checks int) phase { return phase{checks: checks} }

func listed(checks int, problems ...problem.Problem) phase {
	return phase{checks: checks, reports: []report{{broker: 1, problems: problems}}}
}

func failing(p phase) phase {
	p.fails = true
	return p
}

// restart has broker 4 report the replicas of a broker that is down, and then catches up.
func restart(broker int32) []phase {
	leader := report{broker: 4, problems: []problem.Problem{behind}}
	return []phase{
		{checks: 3, reports: []report{{broker: broker, silent: true}, leader}},
		{checks: 2, reports: []report{{broker: broker, starting: true}, leader}},
	}
}

// play returns a line for each message: the number of its check, the state, and what began (+) and ended (-).
func play(phases []phase) (messages []string) {
	l := ledger{Messages: 1}
	for _, p := range phases {
		for range p.checks {
			l = l.observe(p.reports)
			n, after := l.decide()
			if n.isEmpty() || p.fails {
				continue
			}

			line := fmt.Sprint(l.Checks, " ", n.state)
			for _, began := range n.began {
				line += " +" + string(began.Code)
			}
			for _, ended := range n.ended {
				line += " -" + string(ended.Code)
			}
			messages, l = append(messages, line), after
		}
	}
	return messages
}

func TestWhatIsPostedAndWhen(t *testing.T) {
	reporterDown := phase{checks: 100, reports: []report{{broker: 1, silent: true}}}
	for name, c := range map[string]struct {
		phases []phase
		want   []string
	}{
		"a problem of under a minute": {phases: []phase{listed(5, stalled), quiet(1), listed(5, stalled), quiet(100)}},
		"a problem of a minute, and its end after five": {
			phases: []phase{listed(100, stalled), quiet(100)},
			want:   []string{"6 healthy +group-stalled", "130 healthy -group-stalled"},
		},
		"a problem that comes and goes": {
			phases: []phase{listed(6, behind), quiet(29), listed(1, behind), quiet(100)},
			want:   []string{"6 degraded +partition-under-replicated", "66 healthy -partition-under-replicated"},
		},
		"outages that are five minutes apart": {phases: []phase{listed(1, offline), quiet(30), listed(1, offline), quiet(100)}},
		"two outages within five minutes": {
			phases: []phase{listed(1, offline), quiet(28), listed(1, offline), quiet(100)},
			want:   []string{"30 unavailable +partition-offline", "60 healthy -partition-offline"},
		},
		"a loss that one check has seen": {
			phases: []phase{listed(1, lost, fullDisk), quiet(100)},
			want:   []string{"1 degraded +disk-full +possible-loss", "31 healthy -disk-full -possible-loss"},
		},
		"a cause and its consequence": {
			phases: []phase{listed(3, stalled), listed(10, stalled, behind), listed(5, behind), quiet(100)},
			want:   []string{"6 degraded +partition-under-replicated +group-stalled", "43 healthy -partition-under-replicated -group-stalled"},
		},
		"a reporter that is down": {
			phases: []phase{listed(6, stalled), reporterDown, quiet(100)},
			want:   []string{"6 healthy +group-stalled", "12 degraded +broker-down", "136 healthy -broker-down -group-stalled"},
		},
		"a reporter that has lost ZooKeeper": {
			phases: []phase{listed(6, behind), listed(100, noSession)},
			want:   []string{"6 degraded +partition-under-replicated", "12 degraded +zookeeper-disconnected"},
		},
		"a rolling restart": {phases: slices.Concat(restart(1), restart(2), restart(3), []phase{quiet(100)})},
		"a broker that keeps crashing": {
			phases: slices.Concat(restart(1), restart(1), restart(1)),
			want:   []string{"6 degraded +partition-under-replicated"},
		},
		"a receiver that fails for a while": {
			phases: []phase{failing(listed(20, stalled)), listed(10, stalled), failing(quiet(50)), quiet(100)},
			want:   []string{"21 healthy +group-stalled", "81 healthy -group-stalled"},
		},
		"only a loss outlasts a long failure of the receiver": {
			phases: []phase{failing(listed(20, stalled, lost)), failing(quiet(1000)), quiet(100)},
			want:   []string{"1021 healthy +possible-loss", "1022 healthy -possible-loss"},
		},
	} {
		if got := play(c.phases); !slices.Equal(got, c.want) {
			t.Errorf("%s: messages = %q, want %q", name, got, c.want)
		}
	}
}

func TestAFloodOfLossesBoundsTheLedgerAndHidesNoBroker(t *testing.T) {
	var l ledger
	for i := range 2 * maxEntries / 20 {
		var flood []problem.Problem
		for j := range 20 {
			flood = append(flood, problem.Problem{Code: lost.Code, Resource: problem.Topic(fmt.Sprint(i, "-", j))})
		}
		l = l.observe([]report{{broker: 1, problems: flood}})
	}

	l = l.observe([]report{{broker: 2, silent: true}})
	if _, kept := l.Entries["broker-down node 2"]; !kept || len(l.Entries) != maxEntries+1 {
		t.Errorf("entries = %d, with broker 2: %t; want %d, with it", len(l.Entries), kept, maxEntries+1)
	}
}

// The codes are defined in packages that this one does not import.
func TestEachLossIsAProblemCodeAndIsDocumented(t *testing.T) {
	codes, err := os.ReadFile("../../../docs/reference/problems.md")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../../docs/reference/notifications.md")
	if err != nil {
		t.Fatal(err)
	}

	for _, code := range losses {
		if code != eventreq.Skipped && !strings.Contains(string(codes), "\n## "+string(code)+"\n") {
			t.Errorf("no problem has the code %s", code)
		}
		if !strings.Contains(string(page), "`"+string(code)+"`") {
			t.Errorf("the reference of notifications does not list %s", code)
		}
	}
}
