package membership

import (
	"slices"
	"testing"

	"barnabas/internal/storage"
	"barnabas/internal/zk/znode"
)

// followerFacts describes broker 1, which restarts in the ISR of the live leader 2.
func followerFacts() replicaFacts {
	return replicaFacts{id: 1, state: znode.PartitionState{Leader: 2, ISR: []int32{1, 2}}, live: []int32{2}}
}

func TestWhatAStartingBrokerDoesAboutAReplica(t *testing.T) {
	for name, c := range map[string]struct {
		change       func(f *replicaFacts)
		intact, lost rejoinStep
	}{
		"a controller will remove it": {func(*replicaFacts) {}, awaitController, awaitController},
		"it never had a log":          {func(f *replicaFacts) { f.state.Absent = []int32{1} }, leaveAlone, leaveAlone},
		"it has left the ISR":         {func(f *replicaFacts) { f.state.ISR = []int32{2} }, leaveAlone, leaveAlone},
		"the controller has just gone": {
			func(f *replicaFacts) { f.vacantFor = intactTimeout - 1 }, awaitController, awaitController,
		},
		"nobody becomes controller":  {func(f *replicaFacts) { f.vacantFor = intactTimeout }, trustLog, awaitController},
		"the removal is overdue":     {func(f *replicaFacts) { f.overdue = true }, trustLog, markUnverified},
		"its topic is being deleted": {func(f *replicaFacts) { f.deleting = true }, trustLog, markUnverified},
		"no other member is live":    {func(f *replicaFacts) { f.live = []int32{3} }, trustLog, markUnverified},
		"it is eligible": {func(f *replicaFacts) {
			f.state.ISR = []int32{2}
			f.eligible = []int32{1}
		}, trustLog, markUnverified},
		"it is outside the ISR, and nobody leads": {func(f *replicaFacts) {
			f.state = znode.PartitionState{Leader: znode.NoLeader, ISR: []int32{2}}
		}, trustLog, markUnverified},
		"it leads, and is the last member": {func(f *replicaFacts) {
			f.state = znode.PartitionState{Leader: 1, ISR: []int32{1}}
		}, trustInNewEpoch, markUnverified},
	} {
		facts := followerFacts()
		c.change(&facts)
		for loss, want := range map[storage.Loss]rejoinStep{{}: c.intact, {Reason: "a sign"}: c.lost} {
			got := decideByState(facts)
			if got == inspectLog {
				got = decideByLog(facts, loss)
			}
			if got != want {
				t.Errorf("%s, sign of loss %q: step = %q, want %q", name, loss.Reason, got, want)
			}
		}
	}
}

func TestWhatAFenceSaysAboutAReplica(t *testing.T) {
	type outcome struct{ last, kept, former, lossless, fsynced bool }
	reboot := storage.Loss{Reason: "a reboot", Reboot: true}
	torn := storage.Loss{Reason: "a torn write", Reboot: true, Unacknowledged: true, Fsynced: true}
	restored := storage.Loss{Reason: "a restore"}

	one, two := []int32{1}, []int32{2}
	leading := znode.PartitionState{Leader: 1, ISR: one}
	outside := znode.PartitionState{Leader: znode.NoLeader, ISR: two}
	former := znode.PartitionState{Leader: znode.NoLeader, ISR: two, FormerISR: []int32{1, 2}}
	marked := znode.PartitionState{Leader: znode.NoLeader, ISR: one, FormerISR: one, Unverified: one}
	lossless := marked
	lossless.Lossless = one
	fsynced := lossless
	fsynced.Fsynced = one

	for name, c := range map[string]struct {
		state     znode.PartitionState
		eligible  []int32
		loss      storage.Loss
		inherited bool
		want      outcome
	}{
		"the last member, rebooted":     {state: leading, loss: reboot, want: outcome{last: true, former: true}},
		"the last member, restored":     {state: leading, loss: restored, want: outcome{last: true}},
		"the last member, torn":         {state: leading, loss: torn, want: outcome{true, true, true, true, true}},
		"the last member, inherited":    {state: leading, loss: torn, inherited: true, want: outcome{last: true, kept: true, former: true, lossless: true}},
		"another replica is eligible":   {state: leading, eligible: two, loss: reboot, want: outcome{former: true}},
		"under a live leader":           {state: followerFacts().state, loss: torn, want: outcome{kept: true}},
		"out of sync":                   {state: outside, loss: torn},
		"out of sync, inherited":        {state: outside, loss: torn, inherited: true, want: outcome{kept: true, lossless: true}},
		"eligible":                      {state: outside, eligible: one, loss: torn, want: outcome{kept: true, lossless: true, fsynced: true}},
		"a former member":               {state: former, loss: torn, want: outcome{kept: true, former: true, lossless: true, fsynced: true}},
		"marked earlier":                {state: marked, loss: torn, want: outcome{last: true, former: true}},
		"marked earlier, as lossless":   {state: lossless, loss: torn, want: outcome{last: true, kept: true, former: true, lossless: true}},
		"marked earlier, as fsynced":    {state: fsynced, loss: torn, want: outcome{true, true, true, true, true}},
		"fsynced earlier, now restored": {state: fsynced, loss: restored, want: outcome{last: true}},
	} {
		facts := replicaFacts{id: 1, state: c.state, eligible: c.eligible, live: two}
		d := decideFence(facts, logFacts{loss: c.loss, unjudged: c.loss, inherited: c.inherited})

		got := outcome{
			last:     d.last,
			kept:     d.keptAcknowledged,
			former:   slices.Contains(d.state.FormerISR, 1),
			lossless: slices.Contains(d.state.Lossless, 1),
			fsynced:  slices.Contains(d.state.Fsynced, 1),
		}
		if got != c.want {
			t.Errorf("%s: outcome = %+v, want %+v", name, got, c.want)
		}
		if !slices.Contains(d.state.Unverified, 1) || d.state.LeaderEpoch != 1 {
			t.Errorf("%s: state = %+v, want broker 1 unverified in leader epoch 1", name, d.state)
		}
	}
}
