package health

import (
	"fmt"
	"io/fs"
	"slices"
	"testing"
	"time"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/znode"
)

// changed applies f to each report and g to each accusation.
func changed(v View, f func(*znode.Health), g func(*znode.Unreachable)) View {
	for id, h := range v {
		f(&h)
		for i := range h.Unreachable {
			g(&h.Unreachable[i])
		}
		v[id] = h
	}
	return v
}

func persistent(u *znode.Unreachable) { u.Persistent = true }

func successors(v View, controller int32) (ids []int32) {
	for id := int32(1); int(id) <= len(v); id++ {
		if id != controller && v.MayReplace(id, controller) != "" {
			ids = append(ids, id)
		}
	}
	return ids
}

func TestBrokenLinks(t *testing.T) {
	for _, c := range []struct {
		name        string
		brokers     int32
		accusations string
		successors  []int32 // of controller 1
		dropped     string  // leader>follower
	}{
		{"of the controller", 3, "1>2 2>1", []int32{3}, "1>2 2>1 "},
		{"one report", 3, "2>1", []int32{3}, "1>2 2>1 "},
		{"between others", 3, "2>3 3>2", nil, "2>3 3>2 "},
		{"the controller connects to nobody", 3, "1>23", []int32{2, 3}, "2>1 3>1 "},
		{"another connects to nobody", 3, "3>12", nil, "1>3 2>3 "},
		{"nobody reaches anybody", 3, "1>23 2>13 3>12", nil, ""},
		{"beside a dead broker", 4, "1>24 2>14 3>4", []int32{3}, "1>2 2>1 "},
		{"of a suspect", 3, "1>3 2>3 3>1", nil, ""},
	} {
		v := changed(viewOf(c.brokers, c.accusations), func(*znode.Health) {}, persistent)
		dropped := ""
		for id := int32(1); id <= c.brokers; id++ {
			if follower, ok := v.Judge(1).CutOff(id); ok {
				dropped += fmt.Sprintf("%d>%d ", id, follower)
			}
		}
		if got := successors(v, 1); !slices.Equal(got, c.successors) || dropped != c.dropped {
			t.Errorf("%s: successors %v, dropped %q; want %v, %q", c.name, got, dropped, c.successors, c.dropped)
		}
	}
}

func TestTheQuorumWitnessesForTwoBrokers(t *testing.T) {
	closed := func(u *znode.Unreachable) { u.Reason = portClosed }
	for _, c := range []struct {
		name, accusations    string
		kind                 func(*znode.Unreachable)
		suspects, successors []int32 // of controller 1
	}{
		{"killed", "1>2", closed, []int32{2}, nil},
		{"killed controller", "2>1", closed, []int32{1}, []int32{2}},
		{"silent, and may yet accuse in turn", "2>1", func(*znode.Unreachable) {}, nil, nil},
		{"frozen controller", "2>1", persistent, []int32{1}, []int32{2}},
		{"cut link", "1>2 2>1", persistent, []int32{2}, nil},
	} {
		v := changed(viewOf(2, c.accusations), func(h *znode.Health) { h.Witnessed = true }, c.kind)
		if got := v.Judge(1).Suspects(); !slices.Equal(got, c.suspects) || !slices.Equal(successors(v, 1), c.successors) {
			t.Errorf("%s: suspects %v, successors %v", c.name, got, successors(v, 1))
		}
		older := v[1]
		older.Witnessed = false
		if v[1] = older; v.Judge(1).Suspects() != nil {
			t.Errorf("%s: a suspect beside an older release", c.name)
		}
	}
}

// ticksUntil returns how many ticks it takes until there is evidence, and until it is persistent.
func ticksUntil(each func(*detector, peerID) (overdue map[int32]bool)) (evidence, persistent int) {
	id := peerID{2, 2}
	d := &detector{timeout: 3 * time.Second, peers: map[peerID]*peerState{id: {}}}
	for n := 1; n < 100 && persistent == 0; n++ {
		d.tick(each(d, id))
		for _, u := range d.evidence() {
			if evidence == 0 {
				evidence = n
			}
			if u.Persistent {
				persistent = n
			}
		}
	}
	return evidence, persistent
}

func TestKindsOfEvidence(t *testing.T) {
	type overdue = map[int32]bool
	for name, c := range map[string]struct {
		each                 func(*detector, peerID) overdue
		evidence, persistent int
	}{
		"silence alone":          {func(*detector, peerID) overdue { return overdue{2: true} }, 0, 0},
		"silence with a witness": {func(d *detector, _ peerID) overdue { d.witnessed = true; return nil }, 6, 8},
		"a closed port alone":    {func(d *detector, id peerID) overdue { d.portClosed(id); return nil }, 1, 0},
		"a failed handshake":     {func(d *detector, id peerID) overdue { d.failed(id, "expired"); return nil }, 2, 8},
		"overdue fetches":        {func(d *detector, id peerID) overdue { d.responded(id); return overdue{2: true} }, 12, 14},
	} {
		if evidence, persistent := ticksUntil(c.each); evidence != c.evidence || persistent != c.persistent {
			t.Errorf("%s: evidence after %d ticks, persistent after %d", name, evidence, persistent)
		}
	}
}

func TestOnlyAnUnbrokenRunOfSlowWritesIsAFault(t *testing.T) {
	for name, c := range map[string]struct {
		writes      [][2]int64
		now         int64
		slow, fault bool
	}{
		"one stall":           {[][2]int64{{0, 9}, {1, 9}, {2, 9}, {3, 10}}, 20, false, false},
		"two slow writes":     {[][2]int64{{0, 7}, {7, 14}}, 14, true, false},
		"three":               {[][2]int64{{0, 5}, {5, 10}, {10, 15}}, 15, true, true},
		"a fast one between":  {[][2]int64{{0, 5}, {5, 10}, {9, 11}, {10, 15}}, 15, false, false},
		"a fast one ends it":  {[][2]int64{{0, 5}, {5, 10}, {10, 15}, {15, 15}}, 15, false, false},
		"so does being idle":  {[][2]int64{{0, 5}, {5, 10}, {10, 15}}, 15 + errorHoldTicks, false, false},
		"stalls hours apart":  {[][2]int64{{0, 5}, {9000, 9005}, {18000, 18005}}, 18005, false, false},
		"too soon for a peer": {[][2]int64{{0, 6}, {6, 12}, {12, 15}}, 15, true, false},
	} {
		var dir crawl
		for _, w := range c.writes {
			dir.wrote(w[0], w[1])
		}
		if slow, fault := dir.state(c.now); slow != c.slow || fault != c.fault {
			t.Errorf("%s: slow %t, fault %t", name, slow, fault)
		}
	}
}

// slowSyncs is a file system on which an fsync calls wait.
type slowSyncs struct {
	vfs.FS
	wait func()
}

func (s slowSyncs) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := s.FS.OpenFile(name, flag, perm)
	return slowSyncFile{f, s.wait}, err
}

type slowSyncFile struct {
	vfs.File
	wait func()
}

func (f slowSyncFile) Sync() error { f.wait(); return nil }

func TestSlowChecksProlongAFaultButCauseNone(t *testing.T) {
	var d *Disk
	dir, delay := t.TempDir(), int64(0)
	d = WatchDisk(slowSyncs{vfs.OS, func() { d.ticks.Add(delay) }})
	faultAfterChecks := func(ticksEach int64) bool {
		delay = ticksEach
		for range 2 * errorHoldTicks {
			d.check([]string{dir})
		}
		return d.crawling()
	}
	if faultAfterChecks(5) {
		t.Error("checks alone caused a fault")
	}
	for range 3 {
		d.crawlOf(dir).wrote(d.ticks.Load(), d.ticks.Add(5))
	}
	if !faultAfterChecks(5) {
		t.Error("the fault ended while the disk was slow")
	}
	if faultAfterChecks(1) {
		t.Error("the fault outlasted the disk's recovery")
	}
}

func TestFollowerIsFailingOnlyIfAllItsPartitionsAreAffected(t *testing.T) {
	verdict := View{
		1: {Unreachable: []znode.Unreachable{{Broker: 2, Reason: "no response", Persistent: true}}},
		2: {},
		3: {DiskFault: "every write takes over 1s"},
		4: {Failed: map[string]string{"t-0": "write failed"}},
	}.Judge(4)
	for leader, want := range map[int32][]int32{1: {2, 3}, 2: {1, 3}, 3: nil, 4: {3}} {
		if got := slices.Sorted(slices.Values(verdict.failingFollowers(leader))); !slices.Equal(got, want) {
			t.Errorf("leader %d: %v, want %v", leader, got, want)
		}
	}
}
