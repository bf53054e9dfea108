package health

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/znode"
)

// viewOf has brokers 1 to n. "1>23" means that broker 1 accuses 2 and 3.
func viewOf(n int32, accusations string) View {
	v := View{}
	for id := int32(1); id <= n; id++ {
		v[id] = znode.Health{Epoch: int64(id)}
	}
	for a := range strings.FieldsSeq(accusations) {
		h := v[int32(a[0]-'0')]
		for _, target := range a[2:] {
			h.Unreachable = append(h.Unreachable, znode.Unreachable{Broker: target - '0', Epoch: int64(target - '0'), Reason: "silent"})
		}
		v[int32(a[0]-'0')] = h
	}
	return v
}

func TestVerdicts(t *testing.T) {
	for _, c := range []struct {
		name                 string
		brokers, controller  int32
		accusations          string
		suspects, successors []int32
	}{
		{"one accuser", 3, 1, "1>3", nil, nil},
		{"confirmed", 3, 1, "1>3 2>3", []int32{3}, nil},
		{"isolated accuser", 3, 1, "3>12", nil, nil},
		{"isolated accuser and one bad link", 4, 1, "4>123 2>3 2>4", nil, nil},
		{"isolated broker", 3, 1, "3>12 1>3 2>3", []int32{3}, nil},
		{"nobody reaches anybody", 3, 1, "1>23 2>13 3>12", nil, nil},
		{"two brokers", 2, 1, "1>2", nil, nil},
		{"dead controller", 3, 3, "1>3 2>3", []int32{3}, []int32{1, 2}},
		{"controller accused by a minority", 5, 1, "2>1 3>1", []int32{1}, nil},
		{"even split, low side", 4, 1, "1>34 2>34 3>12 4>12", []int32{3, 4}, nil},
		{"even split, high side", 4, 4, "1>34 2>34 3>12 4>12", []int32{1, 2}, nil},
		{"controller on the smaller side", 5, 1, "1>345 2>345 3>12 4>12 5>12", []int32{1, 2}, []int32{3, 4, 5}},
	} {
		v := viewOf(c.brokers, c.accusations)
		if got := v.Judge(c.controller).Suspects(); !slices.Equal(got, c.suspects) {
			t.Errorf("%s: suspects %v, want %v", c.name, got, c.suspects)
		}
		for id := range v {
			if got := v.MayReplace(id, c.controller) != ""; got != slices.Contains(c.successors, id) {
				t.Errorf("%s: broker %d may replace the controller: %t", c.name, id, got)
			}
		}
	}
}

func TestEvidenceEndsWithTheRegistration(t *testing.T) {
	v := viewOf(3, "1>3 2>3")
	v[3] = znode.Health{Epoch: 99}
	if got := v.Judge(1).Suspects(); got != nil {
		t.Errorf("suspects %v after a restart", got)
	}
}

func TestSilenceCountsOnlyWhileAnotherPeerResponds(t *testing.T) {
	a, b := peerID{2, 2}, peerID{3, 3}
	d := detector{timeout: 3 * time.Second, peers: map[peerID]*peerState{a: {}, b: {}}}
	for range 100 {
		d.tick(nil)
	}
	for range ticksPerTimeout {
		if got := d.evidence(); got != nil {
			t.Fatalf("premature evidence %v", got)
		}
		d.responded(a)
		d.tick(nil)
	}
	if got := d.evidence(); len(got) != 1 || got[0].Broker != 3 {
		t.Fatalf("evidence %v, want broker 3", got)
	}
	if !d.responded(b) || d.evidence() != nil {
		t.Error("a response did not withdraw the evidence")
	}
	if !d.portClosed(a) || len(d.evidence()) != 1 {
		t.Error("ECONNREFUSED was no evidence")
	}
}

func TestOnlyAnActiveRejectionNeedsNoWitness(t *testing.T) {
	for cause, want := range map[error]bool{errors.New("bad certificate"): true, io.EOF: false, syscall.ECONNRESET: false, os.ErrDeadlineExceeded: false} {
		if got := rejectedCredentials(errors.Join(peer.ErrUnsafe, cause)); got != want {
			t.Errorf("%v counts as a rejection: %t", cause, got)
		}
	}
}

func TestDiskReportsErrorsAndHangs(t *testing.T) {
	var hook func() error
	mem := vfs.NewMem()
	if err := mem.MkdirAll("/data/t-0", 0o755); err != nil {
		t.Fatal(err)
	}
	d := WatchDisk(vfs.NewFaulty(mem, func(op vfs.Op, _ string, _ int) error {
		if op == vfs.OpWrite {
			return hook()
		}
		return nil
	}))
	f, err := d.OpenFile("/data/t-0/00000000000000000000.log", os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	after := func(ticks int) (h znode.Health) {
		for range ticks {
			h = znode.Health{}
			d.tick(time.Second, &h)
		}
		return h
	}
	for errno, reported := range map[syscall.Errno]bool{syscall.EIO: true, syscall.EDQUOT: true, syscall.ENOSPC: false} {
		hook = func() error { return errno }
		f.WriteAt([]byte{1}, 0)
		if h := after(1); (h.Failed["t-0"] != "") != reported {
			t.Errorf("disk health after %v = %+v, want t-0 reported as failed: %t", errno, h, reported)
		}
		if h := after(errorHoldTicks); h.Failed != nil {
			t.Errorf("%v is still reported: %+v", errno, h)
		}
	}
	entered, release, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	hook = func() error { close(entered); <-release; return nil }
	go func() { f.WriteAt([]byte{1}, 0); close(done) }()
	<-entered
	if h := after(stalledTicks); !h.DiskSlow || h.DiskFault != "" {
		t.Errorf("just below the threshold: %+v", h)
	}
	if h := after(1); h.DiskFault == "" {
		t.Errorf("disk health at the threshold = %+v, want a fault", h)
	}
	close(release)
	<-done
	if h := after(1); h.DiskSlow || h.DiskFault != "" {
		t.Errorf("after the write returned: %+v", h)
	}
}

// Its peers may be running behind a firewall that also cuts them off from ZooKeeper.
func TestAnIsolatedAccuserOfClosedPortsDemotesNobody(t *testing.T) {
	for _, brokers := range []int32{2, 3} {
		d, v := detector{peers: map[peerID]*peerState{}}, viewOf(brokers, "")
		for id := int32(2); id <= brokers; id++ {
			d.peers[peerID{id, int64(id)}] = &peerState{}
			d.portClosed(peerID{id, int64(id)})
		}
		for range 100 {
			d.tick(nil)
			v[1] = znode.Health{Epoch: 1, Unreachable: d.evidence()}
		}
		if suspects := v.Judge(2).Suspects(); suspects != nil || v.MayReplace(1, 2) != "" {
			t.Errorf("%d brokers: suspects %v, takeover on %q", brokers, suspects, v.MayReplace(1, 2))
		}
	}
}

func TestASlowCheckCountsOnlyTowardsASharedStall(t *testing.T) {
	for ticks, held := range map[int]bool{checkTicks + 1: false, slowTicks: true} {
		d := WatchDisk(vfs.NewMem())
		v := View{1: {DiskSlow: true, DiskFault: "hung"}, 3: {}}
		shared := func() bool {
			var h znode.Health
			if d.tick(time.Second, &h); h.DiskSlow {
				t.Error("a check sets DiskSlow, which starts other checks and bars leadership")
			}
			v[2] = h
			return v.Judge(3).SharedStall(1)
		}
		check := d.checks.begin()
		for range ticks - 1 {
			shared()
		}
		if !shared() {
			t.Errorf("a check of %d ticks does not count", ticks)
		}
		check.Add(-1)
		if first, second, third := shared(), shared(), shared(); first != held || second != held || third {
			t.Errorf("a check of %d ticks counts for the wrong time after it returned", ticks)
		}
	}
}

func TestAHangOfTheRedoFileIsAFault(t *testing.T) {
	var d *Disk
	faults := map[vfs.Op]string{}
	d = WatchDisk(vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, _ string, _ int) error {
		var h znode.Health
		for range syncTicks + 1 {
			d.tick(time.Second, &h)
		}
		faults[op] = h.DiskFault
		return nil
	}))
	f, err := d.OpenFile("/"+layout.RedoFile, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{1}, 0); errors.Join(err, f.Sync()) != nil {
		t.Fatal("the file cannot be written")
	}
	if faults[vfs.OpWrite] == "" || faults[vfs.OpSync] == "" {
		t.Errorf("faults during the calls = %q, want one for the write and one for the fsync", faults)
	}
}

func TestDirectReadsAreWatched(t *testing.T) {
	d := WatchDisk(vfs.NewMem())
	var hung, failed znode.Health
	d.WatchRead("/data/t-0/0.log", func() error {
		for range stalledTicks + 1 {
			d.tick(time.Second, &hung)
		}
		return syscall.EIO
	})
	d.WatchRead("/data/t-1/0.log", func() error { return syscall.EPIPE })
	if d.tick(time.Second, &failed); hung.DiskFault == "" || len(failed.Failed) != 1 || failed.Failed["t-0"] == "" {
		t.Errorf("during the read %+v, after it %+v", hung, failed)
	}
}
