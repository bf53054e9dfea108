package wire

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// modelLog has the leader epoch of each offset. The two identify a record.
type modelLog []int32

func (l modelLog) end() LogEnd {
	e := LogEnd{Epoch: -1, Offset: int64(len(l))}
	for offset, epoch := range l {
		if epoch != e.Epoch {
			e.Epoch, e.Epochs = epoch, append(e.Epochs, EpochStart{epoch, int64(offset)})
		}
	}
	return e
}

// shared returns the length of the common prefix.
func (l modelLog) shared(other modelLog) (n int) {
	for n < min(len(l), len(other)) && l[n] == other[n] {
		n++
	}
	return n
}

type modelReplica struct {
	log     modelLog
	hw      int
	inSync  bool
	fetched int // its end as the leader knows it, or -1

	// A power loss leaves any earlier log and, independently, any earlier high watermark.
	logs []modelLog
	hws  []int
}

// modelPartition is Kafka's replication protocol with lineages.
type modelPartition struct {
	*rand.Rand
	replicas  []*modelReplica
	leader    *modelReplica
	epoch     int32
	unsaved   *Lineage
	saved     Lineage
	committed modelLog

	behind func(saved Lineage, a, b LogEnd) bool
}

func (p *modelPartition) elect(r *modelReplica) {
	p.epoch += 1 + p.Int32N(4)/3 // sometimes after an epoch without a leader
	p.leader, p.unsaved = r, nil
	for _, f := range p.replicas {
		f.fetched = -1
	}
	if end := r.log.end(); end.NeedsLineage(p.epoch, int64(r.hw)) {
		l := end.Lineage(p.epoch)
		p.unsaved = &l
	}
}

func (p *modelPartition) fetch(f *modelReplica) {
	n := f.log.shared(p.leader.log)
	if n == len(f.log) {
		f.fetched = n
		f.inSync = f.inSync || n >= p.leader.hw && !slices.ContainsFunc(p.leader.log[n:], func(e int32) bool { return e < p.epoch })
		n += p.IntN(len(p.leader.log) - n + 1)
	}
	f.log, f.hw = slices.Clone(p.leader.log[:n]), min(p.leader.hw, n)
}

func (p *modelPartition) commit() {
	hw := len(p.leader.log)
	for _, f := range p.replicas {
		if f.inSync && f != p.leader {
			hw = min(hw, f.fetched)
		}
	}
	if p.unsaved == nil && hw > p.leader.hw {
		p.leader.hw, p.committed = hw, slices.Clone(p.leader.log[:hw])
	}
}

// outage damages the replicas, and elects the most complete log.
func (p *modelPartition) outage() error {
	var best *modelReplica
	survives := 0
	for _, i := range p.Perm(len(p.replicas)) {
		r := p.replicas[i]
		switch p.IntN(4) {
		case 0:
			r.log = nil
		case 1:
			r.log = r.logs[p.IntN(len(r.logs))]
			r.log = slices.Clone(r.log[:len(r.log)-p.IntN(len(r.log)+1)/2])
		}
		r.hw, r.inSync, r.logs, r.hws = min(r.hws[p.IntN(len(r.hws))], len(r.log)), false, nil, nil
		survives = max(survives, r.log.shared(p.committed))
		if best == nil || p.behind(p.saved, best.log.end(), r.log.end()) {
			best = r
		}
	}
	if p.committed = p.committed[:survives]; best.log.shared(p.committed) < survives {
		return fmt.Errorf("elected %v by lineage %+v, but a replica has the committed %v", best.log, p.saved, p.committed)
	}
	best.inSync = true
	p.elect(best)
	return nil
}

func runModel(seed uint64, behind func(Lineage, LogEnd, LogEnd) bool) error {
	p := &modelPartition{Rand: rand.New(rand.NewPCG(seed, 0)), behind: behind}
	for range 2 + p.IntN(3) {
		p.replicas = append(p.replicas, &modelReplica{inSync: true})
	}
	p.elect(p.replicas[0])
	for range 40 {
		for _, r := range p.replicas {
			r.logs, r.hws = append(r.logs, r.log), append(r.hws, r.hw)
		}
		switch r, step := p.replicas[p.IntN(len(p.replicas))], p.IntN(19); {
		case step < 4:
			p.leader.log = append(slices.Clip(p.leader.log), p.epoch)
		case step < 10 && r != p.leader:
			p.fetch(r)
		case step < 10:
		case step < 12:
			p.commit()
		case step == 12 && p.unsaved != nil:
			p.saved, p.unsaved = *p.unsaved, nil
		case step < 17 && r.inSync:
			if p.elect(r); p.IntN(2) == 0 {
				r.log = append(slices.Clip(r.log), p.epoch)
			}
		case step == 17 && r != p.leader:
			r.inSync = false
			p.commit()
		case step > 17:
			if err := p.outage(); err != nil {
				return fmt.Errorf("seed %d: %w", seed, err)
			}
		}
	}
	return nil
}

func TestTheElectedLogHasEveryCommittedRecordThatSurvives(t *testing.T) {
	const seeds = 20_000
	byEpochAlone := func(_ Lineage, a, b LogEnd) bool { return a.Behind(b) }
	var reached error
	for seed := range uint64(seeds) {
		if err := runModel(seed, Lineage.Behind); err != nil {
			t.Fatal(err)
		}
		if reached == nil {
			reached = runModel(seed, byEpochAlone)
		}
	}
	if reached == nil {
		t.Error("the model never needs a lineage")
	}
}

func TestOnlyUncommittedRecordsBeforeAMissingEpochNeedALineage(t *testing.T) {
	end := modelLog{1, 1, 3, 3, 4, 4}.end()
	for _, tc := range []struct {
		epoch int32
		hw    int64
		want  bool
	}{{5, 6, false}, {5, 2, false}, {5, 1, true}, {6, 6, false}, {6, 5, true}} {
		if got := end.NeedsLineage(tc.epoch, tc.hw); got != tc.want {
			t.Errorf("NeedsLineage(%d, %d) = %t, want %t", tc.epoch, tc.hw, got, tc.want)
		}
	}
}

func TestLogEndKeepsTheLayoutOfEarlierReleases(t *testing.T) {
	const released = "\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x02\x00"
	end := modelLog{1, 3}.end()
	b := end.Encode()
	if got, ok := DecodeLogEnd(append(b, 7)); !ok || !reflect.DeepEqual(got, end) || string(b[:13]) != released {
		t.Errorf("%x decodes to %+v, %t; want %+v in the released layout", b, got, ok, end)
	}
	if got, ok := DecodeLogEnd([]byte(released)); !ok || !reflect.DeepEqual(got, LogEnd{Epoch: 3, Offset: 2}) {
		t.Errorf("an earlier release's report decodes to %+v, %t", got, ok)
	}
	if _, ok := DecodeLogEnd(b[:len(b)-1]); ok {
		t.Error("a truncated report was accepted")
	}
}
