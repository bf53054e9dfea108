package replica

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/sys/vfs"
)

const checkedLag = 2 * time.Second

// afterChecks returns when n more ISR checks and their changes have completed.
func afterChecks(n time.Duration) {
	<-time.After(n * checkedLag / 2)
	synctest.Wait()
}

// idleLeader returns a leader of three records that every follower in the ISR has.
func idleLeader(t *testing.T, isr ...int32) *Partition {
	p := leadingOn(t, vfs.NewMem(), &fakeController{maxVersion: 3}, config.LatestIBP, checkedLag, isr...)
	p.put(t, 3)
	for _, id := range isr[1:] {
		p.fetchedBy(id, 3)
	}
	<-time.After(checkedLag / 4) // between checks
	afterChecks(4)
	expectISR(t, p, isr...)
	return p
}

func expectISR(t *testing.T, p *Partition, want ...int32) {
	t.Helper()
	if got := p.View().ISR; !slices.Equal(got, want) {
		t.Fatalf("ISR %v, want %v", got, want)
	}
}

// placeFollower changes a follower's position without the report that resumes the checks.
func (p *Partition) placeFollower(id int32, offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.isr.fetched(id, offset, 0, p.log.EndOffset(), time.Now())
}

func TestIdleBrokerSkipsALimitedNumberOfISRChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := idleLeader(t, 1, 2, 3)
		p.placeFollower(3, 1)
		afterChecks(idleISRChecks / 2)
		expectISR(t, p, 1, 2, 3)
		afterChecks(idleISRChecks/2 + 1)
		expectISR(t, p, 1, 2)
	})
}

func TestISRChecksResumeOnAnIdleBroker(t *testing.T) {
	for name, run := range map[string]func(*testing.T, *Partition){
		"append": func(t *testing.T, p *Partition) {
			p.put(t, 1)
			afterChecks(1)
			expectISR(t, p, 1)
		},
		"follower lost records": func(t *testing.T, p *Partition) {
			p.fetchedBy(3, 1)
			afterChecks(1)
			expectISR(t, p, 1, 2)
		},
		"follower lags only at a later check": func(t *testing.T, p *Partition) {
			p.fetchedBy(3, 3)
			p.fetchedBy(3, 1)
			afterChecks(2)
			expectISR(t, p, 1, 2, 3)
			afterChecks(1)
			expectISR(t, p, 1, 2)
		},
		"new leader epoch": func(t *testing.T, p *Partition) {
			apply(t, p.m, 7, 1, p.log.TopicID(), state(0, 1, 7, 1, 2, 3))
			afterChecks(3)
			expectISR(t, p, 1)
		},
		"new partition": func(t *testing.T, p *Partition) {
			apply(t, p.m, 7, 1, p.log.TopicID(), state(1, 1, 5, 1, 2, 3))
			afterChecks(3)
			expectISR(t, p.m.Topic([]byte(p.Topic)).Partition(1), 1)
		},
		"new config": func(t *testing.T, p *Partition) {
			p.placeFollower(3, 1)
			p.m.SetTopicConfig(p.Topic, p.log.Config())
			afterChecks(1)
			expectISR(t, p, 1, 2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { run(t, idleLeader(t, 1, 2, 3)) })
		})
	}
}

func TestISRChecksContinueWhileAReplicaIsOutOfSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := idleLeader(t, 1, 2)
		p.placeFollower(3, 3)
		afterChecks(1)
		expectISR(t, p, 1, 2, 3)
	})
}
