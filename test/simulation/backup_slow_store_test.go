package simulation

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
)

// This file is the last part of a seed of TestBackup: several topics are purged and deleted in a row, while the store
// is slow for the backlog of one of them, and at times dead.

const (
	slowInterval = time.Minute // between cuts
	heldTopic    = "held"
	// heldBacklog is in records of a megabyte. It takes five chunks, which is about as long as a purge waits.
	heldBacklog = 37
)

// slowPurger purges heldTopic, and purges and deletes small topics around that.
type slowPurger struct {
	*purger
	small  []string
	latest string // the small topic of the last step

	purging   sync.WaitGroup // the request for heldTopic, whose goroutine owns the next two fields
	heldPurge *removal       // the first that has succeeded
	purgeErr  error
}

func simulateSlowStore(seed uint64, h *history, totals *totals) {
	p := startSlowPurger(seed, h, totals)
	p.brokerDown = p.rng.chance(0.3)
	p.run(p.prepare, p.operate, p.restore)
}

//race:off moves many megabytes
func TestAPurgedBacklogOutlastsTheDeletionsAroundIt(t *testing.T) {
	simulate := func(seed uint64, _ []fault, h *history, totals *totals) {
		h.start = time.Now()
		p := startSlowPurger(seed, h, totals)
		p.brokerDown = true

		// The deletion of the small topic gives up the pending cut, because its newest records follow a gap.
		operate := func() error {
			err := errors.Join(p.beginPurge(30_000), p.removeSmall("gap", p.small[0]), p.removeSmall("delete", p.small[0]))
			for range 3 {
				if p.purging.Wait(); err == nil && p.heldPurge == nil {
					err = p.beginPurge(30_000)
				}
			}
			if p.purging.Wait(); err == nil && p.heldPurge == nil {
				err = errors.New("the purge was rejected four times, want that each attempt copies more")
			}
			return err
		}
		p.run(p.prepare, operate, p.restore)
	}
	runSeed(t, settings{simulate: simulate, logs: readSettings(t).logs}, 1, &totals{})
}

func startSlowPurger(seed uint64, h *history, totals *totals) *slowPurger {
	p := &slowPurger{purger: startPurger(seed, slowInterval, h, totals), small: []string{"small-a", "small-b", "small-c"}}
	p.faultyStore = true
	return p
}

// prepare leaves a complete cut and a backlog, and slows the store down.
func (p *slowPurger) prepare() error {
	if !p.eventually(p.healthy) || !p.create(heldTopic, 1, pick[int32](p.rng, 1, 2)) {
		return errReported
	}
	for _, name := range p.small {
		if !p.create(name, 1, pick(p.rng, []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 2, 1})...) {
			return errReported
		}
	}
	for _, name := range append([]string{heldTopic}, p.small...) {
		p.ids[name] = p.w.tree.id(wire.TopicPartition{Topic: name}).topicID.String()
	}

	if p.brokerDown {
		p.loseBroker()
	}
	if !p.backUpNow(nil) {
		return errReported
	}

	p.slowDown()
	for _, name := range p.small {
		if err := p.write(name, 3, 10); err != nil {
			return err
		}
	}
	return p.write(heldTopic, heldBacklog, megabyte)
}

func (p *slowPurger) slowDown() {
	p.slowChunksOf(heldTopic, p.rng.between(2600*time.Millisecond, 6*time.Second))
}

// changeStore makes the store dead, or slow again.
func (p *slowPurger) changeStore() {
	if p.rng.chance(0.6) {
		p.w.history.add("store", "the store is slow")
		p.slowDown()
		return
	}

	mode := pick(p.rng, "down", "full")
	p.w.history.add("store", "the store is %s", mode)
	p.w.backups.SetFaults(storeFaults(mode, p.rng.fork()))
}

// operate can exceed the burst of deletions that get a round at once.
func (p *slowPurger) operate() error {
	defer p.purging.Wait()

	for range pick(p.rng, 0, 1, 1, 1, 2) {
		if err := p.removeSmall("purge", p.pickSmall()); err != nil {
			return err
		}
	}
	if err := p.purgeHeldAtRandom(); err != nil {
		return err
	}

	for range 1 + p.rng.IntN(9) {
		if p.rng.chance(0.3) {
			p.changeStore()
		}

		var err error
		if kind := pick(p.rng, "purge", "gap", "delete", "delete", heldTopic); kind == heldTopic {
			err = p.purgeHeldAtRandom()
		} else {
			err = p.removeSmall(kind, p.pickSmall())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// pickSmall prefers the topic of the last step, which may have left a gap.
func (p *slowPurger) pickSmall() string {
	if p.latest == "" || p.rng.chance(0.3) {
		p.latest = pick(p.rng, p.small...)
	}
	return p.latest
}

// removeSmall writes to a small topic, and then deletes it, leaves a gap, or purges it beside its producer.
func (p *slowPurger) removeSmall(kind, topic string) error {
	if _, deleted := p.deletions[topic]; deleted {
		return nil
	}

	if err := p.write(topic, 1+p.rng.IntN(5), 10); err != nil {
		return err
	}
	switch kind {
	case "delete":
		return p.delete(topic)
	case "gap":
		return p.leaveGap(topic)
	}
	return p.purgeBeside(topic, true)
}

// purgeHeldAtRandom at times returns before the response, so that other requests overlap.
func (p *slowPurger) purgeHeldAtRandom() error {
	// The request's timeout must not shorten the wait.
	if err := p.beginPurge(pick[int32](p.rng, 30_000, 30_000, 1000)); err != nil {
		return err
	}

	if p.rng.chance(0.3) {
		wait(p.ctx, p.rng.between(0, 5*time.Second))
	} else {
		p.purging.Wait()
	}
	return nil
}

// beginPurge adds a record to heldTopic, and asks to remove all of them.
func (p *slowPurger) beginPurge(timeoutMs int32) error {
	p.purging.Wait()
	if err := errors.Join(p.purgeErr, p.write(heldTopic, 1, 10)); err != nil {
		return err
	}

	start, end, ok := p.bounds(heldTopic)
	if !ok {
		return errReported
	}

	request := recordsDeletion(heldTopic, -1)
	request.TimeoutMillis = timeoutMs
	leader := p.leader(wire.TopicPartition{Topic: heldTopic})
	p.w.history.add("operator", "purge of %s with a timeout of %d ms", heldTopic, request.TimeoutMillis)
	p.purging.Go(func() {
		err := p.sendDeletion(leader, request)
		p.w.history.add("operator", "purge of %s: %v", heldTopic, err)
		if !errors.Is(err, errNotBackedUp) {
			p.purgeErr = err
		}
		if err == nil && p.heldPurge == nil {
			p.heldPurge = &removal{topic: heldTopic, start: start, end: end, at: time.Now()}
		}
	})
	return nil
}

// restore expects the whole backlog in the log or in the backup, and each other removal in the backup.
func (p *slowPurger) restore() error {
	p.purging.Wait()
	if p.purgeErr != nil {
		return fmt.Errorf("purge of %s: %w", heldTopic, p.purgeErr)
	}
	if p.heldPurge != nil {
		p.purges = append(p.purges, *p.heldPurge)
	} else if start, _, _ := p.bounds(heldTopic); start != 0 {
		return fmt.Errorf("start of %s after only rejected purges = %d, want 0", heldTopic, start)
	}

	wait(p.ctx, slowInterval/2)
	p.w.backups.SetFaults(nil)
	if !p.backUpNow(nil) {
		return errReported
	}

	// On an external ZooKeeper, a restore in the same cluster would wait for the broker that is down.
	x := p.backedUp
	if p.brokerDown {
		p.destroy()
		x = startBackedUp(p.rng.fork(), p.w.history, p.w.totals, p.w.backups, time.Millisecond, false)
		defer x.destroy()
		if !x.eventually(x.healthy) {
			return errReported
		}
	}

	return p.checkRemovals(x)
}
