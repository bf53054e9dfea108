package quorum

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/internal/sys/vfs"
	"barnabas/test/support/race"
)

// resynchronized waits until m has set its directory aside and is a voter again, and requires
// that it has not led before and that no other machine has done the same.
func (c *cluster) resynchronized(m *machine) {
	c.Helper()
	setAside := func(m *machine) bool { ok, _ := vfs.Exists(m.disk, dataDir+"/quorum.old/log"); return ok }
	c.until("the directory to be set aside", func() bool { return setAside(m) })
	if m.Status().DigestMismatches == 0 {
		c.Errorf("digest mismatches = 0, want the difference counted")
	}
	for _, o := range c.all() {
		o.mismatches.Store(0)
	}
	c.settled(c.all()...)
	c.healthy(c.all()...)
	for _, o := range c.others(m) {
		if setAside(o) {
			c.Errorf("machine %d has set its directory aside", o.host)
		}
	}
}

func TestNewestOfThreeRestoredCopiesStartsLastAndResynchronizes(t *testing.T) {
	for _, elections := range race.Sample([]int{0, 1, 3}, []int{1}) { // between the copies
		for _, snapshotBytes := range []int64{1, 4 << 20} {
			for _, writes := range []int{0, 40} { // before it starts
				t.Run(fmt.Sprint(elections, snapshotBytes, writes), func(t *testing.T) {
					simulate(t, 3, func(c *cluster) { restoreCopies(c, elections, snapshotBytes, writes) })
				})
			}
		}
	}
}

func restoreCopies(c *cluster, elections int, snapshotBytes int64, writes int) {
	first, second, newest := c.machines[1], c.machines[2], c.machines[3]
	newest.options.SnapshotBytes = snapshotBytes
	c.put(c.startAll(), "/a")
	c.settled(c.all()...)
	copies := []*vfs.Mem{first.disk.Backup(), second.disk.CrashClone(vfs.KillProcess, nil)}
	for range elections {
		c.startAll().stop()
	}
	c.put(c.startAll(), paths("/lost", 20)...)
	c.settled(c.all()...)
	c.killAll()
	first.disk, second.disk = copies[0], copies[1]
	first.start()
	second.start()
	lead := c.awaitLeader(first, second)
	kept := append(paths("/kept", writes), "/a")
	if writes > 0 {
		c.put(lead, kept[:writes]...)
	}
	term := lead.Status().Term
	newest.start()
	c.until("the newest copy to be set aside", func() bool {
		s := newest.Status()
		if s.Serving && s.DigestMismatches == 0 {
			c.Fatalf("status of the newest copy = %+v, want it not serving, or a digest mismatch", s)
		}
		return s.DigestMismatches > 0
	})
	c.resynchronized(newest)
	if s := lead.Status(); s.Term != term || s.Role != Leader {
		c.Errorf("the leader of term %d was disturbed: %+v", term, s)
	}
	c.makeLeader(newest)
	c.has(newest, kept...)
	if newest.Data("/lost0") != nil {
		c.Error("a znode of the other history remains")
	}
}

// dropZnode makes a stopped machine forget the write of a znode.
func (m *machine) dropZnode(path string) {
	found, err := readContents(m.disk, dataDir+"/quorum")
	m.c.must(err)
	for _, e := range found.log.entries {
		if strings.Contains(string(e.Data), path) {
			e.Data = nil
		}
	}
	w, err := createLog(m.disk, dataDir+"/quorum", found.log)
	m.c.must(errors.Join(err, w.f.Close()))
}

func TestVoterWithAnotherTreeIsNotElectedAndWaitsForAMajority(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		const dropped = "/dropped" // too long to occur in a random id or a digest
		c.put(c.startAll(), dropped, "/a")
		c.settled(c.all()...)
		c.killAll()
		wrong, right := c.machines[1], c.machines[2]
		wrong.dropZnode(dropped)
		wrong.start()
		right.start()
		wrong.waits("znodes differ from those of node 2")
		right.waits("znodes differ from those of node 1")
		c.machines[3].start()
		c.resynchronized(wrong)
		c.makeLeader(wrong)
		c.has(wrong, dropped)
	})
}

func TestLeaderWithAnotherTreeStepsDownAndNobodyCopiesIt(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		const dropped = "/dropped"
		lead := c.startAll()
		c.put(lead, dropped, "/a")
		elapse(2 * time.Second) // the followers have been found equal
		stored := directory{lead.disk.Backup(), dataDir}
		(&machine{c: c, disk: stored.fs.(*vfs.Mem)}).dropZnode(dropped)
		wrong, err := readOffline(stored)
		c.must(err)
		c.must(lead.call(func(m *member) error {
			m.stopServing()
			lead.replica.Restore(wrong.state)
			return nil
		}))
		c.resynchronized(lead)
		for _, m := range c.all() {
			if m.Data(dropped) == nil {
				c.Errorf("machine %d lacks the znode", m.host)
			}
		}
	})
}

func TestLagIsNoDifference(t *testing.T) {
	var ahead history
	var behind []checkpoint
	at := position{}
	for at.Index = 1; at.Index < 3*keptDigests; at.Index++ {
		if at.Index%5 == 1 {
			at.Term++
		} else if at.Index%5 == 2 {
			ahead.beginEpoch(epoch{at, randomID()})
		}
		ahead.record(at, randomID())
		behind = append(behind, ahead.checkpoint(at))
	}
	last := behind[len(behind)-1]
	for _, old := range behind {
		lagging := history{epochs: []epoch{old.Epoch}}
		lagging.record(old.At, old.Digest)
		if ahead.compare(last.At, old) == different || lagging.compare(old.At, last) == different {
			t.Fatalf("%+v differs from %+v", old, last)
		}
	}
}
