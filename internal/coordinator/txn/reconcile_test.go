package txn

import (
	"math"
	"strings"
	"testing"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
)

// lossWorld adds these commands:
//
//	lose coordinator        its log may lack records after those so far
//	lose t-0 [SKEW]         that partition may lack records
//	apply losses
//	suspect P:E, intact P:E reconcile an open transaction of t-0
func lossWorld() *world {
	w := newWorld()
	var lostBelow int64
	lostAt := int64(math.MinInt64)
	w.Make = func() *Machine {
		return New(Config{
			IDExpiration: math.MaxInt64, IDCheck: math.MaxInt64,
			LostBelow: func() int64 { return lostBelow },
			LostAt:    func(p wire.TopicPartition) (int64, bool) { return lostAt, p.Partition == 0 },
		}, 1)
	}
	w.Command = func(name string, words []string) error {
		switch {
		case name == "lose" && words[0] == "coordinator":
			lostBelow = w.M.next
		case name == "lose":
			skew, _ := time.ParseDuration(words[len(words)-1]) // 0 if it is not given
			lostAt = w.Now.Add(skew).UnixMilli()
		case name == "apply":
			w.Step(func() { w.M.ApplyLosses(w.Now, &w.Out) })
		case name == "suspect", name == "intact":
			open := Open{Producer: pair(words[0]), Partition: wire.TopicPartition{Topic: "t"}, Suspect: name == "suspect"}
			w.Step(func() { w.M.Reconcile([]Open{open}, client(0), w.Now, &w.Out) })
		default:
			return w.command(name, words)
		}
		return nil
	}
	return w
}

func TestTransactionsAfterAPossibleLoss(t *testing.T) {
	const (
		begun     = "init x fresh=7; add x 7:0 t-0; "
		decided   = begun + "end x 7:0 commit; "
		committed = decided + "complete x 7:0; "
		aborted   = begun + "end x 7:0 abort; complete x 7:0; "
		decidedV2 = begun + "bump x 7:0 commit; "
		doneV2    = decidedV2 + "complete x 7:1; "
		crash     = "lose coordinator; restart; "
	)
	for _, tc := range []struct{ name, script, want, not string }{
		{"an unknown producer id", begun + "suspect 8:0", "{unowned 0}", "log"},
		{"an ongoing transaction may lack records", begun + "suspect 7:0", "{abort 1}", ""},
		{"its producer is fenced", begun + "suspect 7:0; end x 7:0 commit", "PRODUCER_FENCED", ""},
		{"v1: every transaction of the epoch was committed", committed + "suspect 7:0", "{commit 0}", "log"},
		{"v1: that holds after a new coordinator has loaded", decided + "restart; suspect 7:0", "{commit 0}", "log"},
		{"v1: it may be an earlier, aborted one", aborted + "add x 7:0 t-0; end x 7:0 commit; suspect 7:0", "{abort 1}", "log"},
		{"v1: then the id is retired after its markers",
			aborted + "add x 7:0 t-0; end x 7:0 commit; suspect 7:0; complete x 7:0", "log x Empty 7:32767", ""},
		{"v1: it may be the next, undecided one", committed + "add x 7:0 t-0; suspect 7:0", "{abort 1}", ""},
		{"v1: it may be later than the coordinator knows", committed + crash + "suspect 7:0", "{abort 1}", ""},
		{"v1: even before the coordinator has applied its loss", committed + "lose coordinator; suspect 7:0", "{abort 1}", ""},
		{"a successor is left alone", aborted + "init x; add x 7:1 t-0; suspect 7:0", "{abort 1}", "log"},
		{"an epoch beyond the coordinator's", committed + "suspect 7:61", "log x Empty 7:32767", "commit"},
		{"v2: the decided one", decidedV2 + "suspect 7:0", "{commit 1}", "log"},
		{"v2: while the next is ongoing", doneV2 + "add x 7:1 t-0; suspect 7:0", "{commit 1}", "log"},
		{"v2: after the id got another producer id", doneV2 + crash + "init x fresh=8; restart; suspect 7:0", "{commit 1}", "log"},
		{"v2: an earlier one", doneV2 + "add x 7:1 t-0; bump x 7:1 commit; suspect 7:0", "{abort 1}", "log"},
		{"v2: a later one", doneV2 + crash + "suspect 7:1", "{abort 2}", ""},

		{"intact: an ongoing transaction runs", begun + "intact 7:0", "{running 0}", "log"},
		{"intact: so does a decided one", decidedV2 + "intact 7:0", "{running 0}", "log"},
		{"intact: without a loss it is only reported", committed + "intact 7:0", "{hanging 0}", "log"},
		{"intact: its coordinator has forgotten it", committed + crash + "intact 7:61", "{abort 62}", ""},
		{"intact: the producer id was replaced", committed + crash + "init x fresh=8; intact 7:61", "{unowned 0}", ""},

		{"a lost tail means a new producer id", committed + crash + "init x fresh=8", "NONE 8:0", ""},
		{"also for a producer that is ahead", committed + crash + "init x known=7:61 fresh=8", "NONE 8:0", ""},
		{"and at the next coordinator", committed + crash + "restart; init x fresh=8", "NONE 8:0", ""},
		{"but only once", committed + crash + "init x fresh=8; restart; init x fresh=9", "NONE 8:1", ""},
		{"and when the loss is learned later", committed + "lose coordinator; apply losses; init x fresh=8", "NONE 8:0", ""},
		{"the old one begins nothing", committed + crash + "add x 7:0 t-1", "INVALID_PRODUCER_ID_MAPPING", "log"},
		{"an ongoing transaction is aborted above every epoch", begun + "lose coordinator; restart", "x 7:32767 commit=false", ""},
		{"v1: a commit could end a later transaction", decided + "lose coordinator; restart", "x 7:32767 commit=false", "commit=true"},
		{"v2: a commit cannot", decidedV2 + "lose coordinator; restart", "x 7:1 commit=true", "log"},
		{"v2: the id is retired after it", decidedV2 + crash + "complete x 7:1; init x fresh=8", "NONE 8:0", ""},

		{"a transaction whose partition lost records is aborted", begun + "pass 1s; lose t-0; apply losses", "x 7:1 commit=false", ""},
		{"even if the finder's clock is a little ahead", begun + "lose t-0 2s; apply losses", "x 7:1 commit=false", ""},
		{"not if it is wrong", begun + "lose t-0 24h; restart", "opened 7:0", "log"},
		{"not one that began afterwards", "lose t-0; pass 1s; " + begun + "restart", "opened 7:0", "log"},
		{"nor one in other partitions", "init x fresh=7; add x 7:0 t-1; lose t-0; restart", "opened 7:0", "log"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			lines := strings.Split(tc.script, "; ")
			trace := lossWorld().Run(t, strings.Join(lines, "\n"))
			last := trace[strings.LastIndex(trace, "\n"+lines[len(lines)-1]+"\n"):]
			if !strings.Contains(last, tc.want) || tc.not != "" && strings.Contains(last, tc.not) {
				t.Errorf("the last command should show %q and not %q:\n%s", tc.want, tc.not, trace)
			}
		})
	}
}

func TestAGapInTheLogMayHideAnAbort(t *testing.T) {
	for lastPosition, want := range map[int64]Outcome{1: Commit, 5: Abort} {
		m := New(Config{}, 1)
		for position, state := range []State{Empty, CompleteCommit} {
			record := coordinator.Record{Key: keyOf("x"), Value: valueOf(&stored{producer: 7, state: state})}
			if err := m.Replay(coordinator.Entry{Position: int64(position) * lastPosition, Record: record}); err != nil {
				t.Fatal(err)
			}
		}
		got := m.judge(m.ids["x"], Open{ID: 7, Suspect: true})
		if got.Outcome != want {
			t.Errorf("commit at position %d: %v, want %s", lastPosition, got, want)
		}
	}
}
