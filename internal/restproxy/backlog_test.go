package restproxy

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

var testShare = portShareOf(512)

// deliverMany adds requests that wait for the brokers.
func deliverMany(b *backlog, topic string, n int) (requests []*progress) {
	for range n {
		p := b.add(stream{topic: topic}, &claim{})
		p.beginDelivery()
		requests = append(requests, p)
	}
	return requests
}

func isRejected(b *backlog, topic string, s share) bool {
	p := b.add(stream{topic: topic}, &claim{})
	defer p.remove()
	return p.isExcess(s)
}

func countKept(requests []*progress, s share) (kept int) {
	for _, p := range requests {
		if !p.giveWay(s) {
			kept++
		}
	}
	return kept
}

func TestOnlyAStreamThatIsHeldUpGivesWay(t *testing.T) {
	acknowledge := func(requests []*progress, throttled bool) {
		for _, p := range requests {
			p.acknowledge(throttled)
		}
	}
	for name, c := range map[string]struct {
		meanwhile func(requests []*progress)
		wantKept  int
	}{
		"no acknowledgement":         {func([]*progress) {}, 128},
		"throttled acknowledgements": {func(r []*progress) { acknowledge(r, true) }, 128},
		"one of several partitions":  {func(r []*progress) { acknowledge(r[:100], false) }, 228},
		"a few stragglers":           {func(r []*progress) { acknowledge(r[10:], false) }, 500},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBacklog()
			requests, healthy := deliverMany(b, "t", 500), deliverMany(b, "healthy", 200)
			<-time.After(oldAfter - time.Millisecond)
			if kept := countKept(requests, testShare); kept != 500 || isRejected(b, "t", testShare) {
				t.Errorf("%s: before any is old, %d requests stay or a new one is rejected, want all 500 and no rejection", name, kept)
			}

			c.meanwhile(requests)
			acknowledge(healthy, false)
			<-time.After(time.Millisecond)
			if kept := countKept(requests, testShare); kept != c.wantKept {
				t.Errorf("%s: %d requests stay, want %d", name, kept, c.wantKept)
			}
			if got, want := isRejected(b, "t", testShare), c.wantKept < 500; got != want {
				t.Errorf("%s: a new request is rejected = %t, want %t", name, got, want)
			}
			if kept := countKept(healthy, testShare); kept != 200 || isRejected(b, "healthy", testShare) {
				t.Errorf("%s: %d healthy requests stay or a new one is rejected, want all 200 and no rejection", name, kept)
			}

			for _, p := range append(requests, healthy...) {
				p.endDelivery()
				p.remove()
			}
			if len(b.mu.byStream) != 0 {
				t.Errorf("%s: %d streams are left, want none", name, len(b.mu.byStream))
			}
		})
	}
}

func TestStreamsThatAreHeldUpTogetherKeepOneShare(t *testing.T) {
	for _, streams := range []int{2, 10, 100, 500} {
		synctest.Test(t, func(t *testing.T) {
			b := newBacklog()
			var requests []*progress
			for i := range 500 {
				requests = append(requests, deliverMany(b, strconv.Itoa(i%streams), 1)...)
			}
			<-time.After(oldAfter)

			if kept := countKept(requests, testShare); kept != 128 {
				t.Errorf("of %d streams, %d requests stay, want 128", streams, kept)
			}
		})
	}
}

func TestSlowUploadsAreNotOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBacklog()
		var uploads []*progress
		for range 500 {
			uploads = append(uploads, b.add(stream{topic: "t"}, &claim{}))
		}
		<-time.After(bodyTimeout)

		uploads[0].beginDelivery()
		if kept := countKept(uploads, testShare); kept != 500 {
			t.Errorf("%d uploads stay, want all 500", kept)
		}
	})
}
