package simulation

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file is the last part of a seed of TestBackup: several topics are purged and deleted in a row, while the store
// is too slow for the backlog of one of them. The pending cut then holds the only copy of its purged records.

const (
	slowInterval = time.Minute // between cuts
	heldTopic    = "held"
	// heldBacklog is in records of a megabyte. It takes five chunks, and a purge waits for one or two.
	heldBacklog = 37
)

// slowPurger purges heldTopic, and purges and deletes small topics around that.
type slowPurger struct {
	*purger
	small  []string
	latest string // the small topic of the last step

	purging    sync.WaitGroup // the request for heldTopic, whose goroutine owns the next two fields
	firstPurge time.Time      // of its response
	purgeErr   error
}

func simulateSlowStore(seed uint64, h *history, totals *totals) {
	p := startSlowPurger(seed, h, totals)
	p.brokerDown = p.rng.chance(0.3)
	p.run(p.prepare, p.operate, p.restore)
}

//race:off moves many megabytes
func TestACutThatHoldsPurgedRecordsOutlastsLaterDeletions(t *testing.T) {
	for name, next := range map[string]func(*slowPurger) error{
		"another topic is deleted": func(p *slowPurger) error {
			p.purging.Wait()
			return p.removeSmall("delete", p.small[0])
		},
		"another topic is deleted during the wait": func(p *slowPurger) error { return p.removeSmall("delete", p.small[0]) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate := func(seed uint64, _ []fault, h *history, totals *totals) {
				h.start = time.Now()
				p := startSlowPurger(seed, h, totals)
				p.brokerDown = true

				purgeBoth := func() error { return errors.Join(p.removeSmall("purge", p.small[0]), p.beginPurge(30_000)) }
				p.run(p.prepare, purgeBoth, func() error { return next(p) }, p.restore)
			}
			runSeed(t, settings{simulate: simulate, logs: readSettings(t).logs}, 1, &totals{})
		})
	}
}

func TestADeletionWaitsForAKeptCutThatAHealthyStoreCompletes(t *testing.T) {
	simulate := func(seed uint64, _ []fault, h *history, totals *totals) {
		h.start = time.Now()
		p := startSlowPurger(seed, h, totals)

		// The purge of the small topic leaves a gap and a pending cut, and the other purge does not wait.
		operate := func() error {
			if !p.eventually(p.healthy) || !p.create(heldTopic, 1, 1) || !p.create(p.small[0], 1, 2) || !p.backUpNow(nil) {
				return errReported
			}
			p.ids[p.small[0]] = p.w.tree.id(wire.TopicPartition{Topic: p.small[0]}).topicID.String()
			err := errors.Join(p.write(heldTopic, 3, 10), p.removeSmall("purge", p.small[0]), p.beginPurge(0))
			p.purging.Wait()

			p.faultyStore = false // so a failed wait is an error
			return errors.Join(err, p.removeSmall("delete", p.small[0]))
		}
		p.run(operate)
	}
	runSeed(t, settings{simulate: simulate, logs: readSettings(t).logs}, 1, &totals{})
}

//race:off moves many megabytes
func TestAPurgeWithoutATimeoutKeepsItsCutToo(t *testing.T) {
	simulate := func(seed uint64, _ []fault, h *history, totals *totals) {
		h.start = time.Now()
		p := startSlowPurger(seed, h, totals)

		purgeBoth := func() error {
			err := errors.Join(p.removeSmall("purge", p.small[0]), p.beginPurge(0))
			p.purging.Wait()
			if errors.Is(p.purgeErr, wire.RequestTimedOut) { // the purge goes ahead all the same
				p.purgeErr = nil
			}
			return err
		}
		p.run(p.prepare, purgeBoth, func() error { return p.removeSmall("delete", p.small[0]) }, p.restore)
	}
	runSeed(t, settings{simulate: simulate, logs: readSettings(t).logs}, 1, &totals{})
}

//race:off moves many megabytes
func TestACutThatHoldsPurgedRecordsOutlastsAnotherPartitionsFailure(t *testing.T) {
	simulate := func(seed uint64, _ []fault, h *history, totals *totals) {
		h.start = time.Now()
		p := startSlowPurger(seed, h, totals)

		// The backlog takes several rounds, and the first regular one fails the cut.
		purge := func() error {
			if err := errors.Join(p.write(p.small[0], 1, megabyte), p.write(heldTopic, heldBacklog, megabyte)); err != nil {
				return err
			}
			p.slowChunksOf(heldTopic, 6*time.Second, p.small[0])
			if err := p.beginPurge(30_000); err != nil {
				return err
			}
			wait(p.ctx, slowInterval)

			// The failed cut is no point to restore at, so only the newest snapshot has the records.
			p.purging.Wait()
			p.firstPurge = time.Time{}
			return nil
		}
		p.run(p.prepare, purge, p.restore)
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

	p.slowChunksOf(heldTopic, p.rng.between(2600*time.Millisecond, 4500*time.Millisecond))
	for _, name := range p.small {
		if err := p.write(name, 3, 10); err != nil {
			return err
		}
	}
	return p.write(heldTopic, heldBacklog, megabyte)
}

// operate can exceed the ten deletions that get a snapshot each.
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
		var err error
		if kind := pick(p.rng, "purge", "delete", "delete", heldTopic); kind == heldTopic {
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

// pickSmall prefers the topic of the last step, whose purge may have left a gap.
func (p *slowPurger) pickSmall() string {
	if p.latest == "" || p.rng.chance(0.3) {
		p.latest = pick(p.rng, p.small...)
	}
	return p.latest
}

// removeSmall writes to a small topic, and then deletes it, or purges it beside its producer.
func (p *slowPurger) removeSmall(kind, topic string) error {
	if _, deleted := p.deletions[topic]; deleted {
		return nil
	}

	if err := p.write(topic, 1+p.rng.IntN(5), 10); err != nil {
		return err
	}
	if kind == "delete" {
		return p.delete(topic)
	}
	return p.purgeBeside(topic, true)
}

// purgeHeldAtRandom at times returns before the response, so that other requests overlap.
func (p *slowPurger) purgeHeldAtRandom() error {
	// With the short timeout, the broker stops waiting before the controller does.
	if err := p.beginPurge(pick[int32](p.rng, 30_000, 30_000, 6000)); err != nil {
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

	request := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: timeoutMs}
	request.Topics = []kmsg.DeleteRecordsRequestTopic{
		{Topic: heldTopic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}},
	}
	leader := p.leader(wire.TopicPartition{Topic: heldTopic})
	p.w.history.add("operator", "purge of %s with a timeout of %d ms", heldTopic, request.TimeoutMillis)
	p.purging.Go(func() {
		p.purgeErr = p.sendDeletion(leader, request)
		if p.firstPurge.IsZero() {
			p.firstPurge = time.Now()
		}
	})
	return nil
}

// restore expects the whole backlog, and of each deleted topic either its last record or a warning.
func (p *slowPurger) restore() error {
	p.purging.Wait()
	if p.purgeErr != nil {
		return fmt.Errorf("purge of %s: %w", heldTopic, p.purgeErr)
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

	if err := p.checkRemoval(x, removal{topic: heldTopic, end: heldBacklog}, p.firstPurge); err != nil {
		return fmt.Errorf("after the purge at %v: %w", p.firstPurge, err)
	}
	for _, topic := range slices.Sorted(maps.Keys(p.deletions)) {
		if err := p.checkEnd(x, p.deletions[topic]); err != nil {
			return err
		}
	}
	return nil
}

// checkEnd expects that a restore names a deleted topic's partition if it lacks its end, and only after a failed wait.
func (p *purger) checkEnd(x backedUp, deleted removal) error {
	got, err := p.restoreAt(x, deleted.topic, time.Time{})
	if err != nil {
		return err
	}

	named := slices.ContainsFunc(got.report.Warnings, func(w string) bool {
		return strings.Contains(w, "may end early") && strings.HasSuffix(w, ": "+deleted.topic+"-0")
	})
	switch {
	case got.end < deleted.end && !named:
		return fmt.Errorf("restored end of %s = %d with the warnings %q, want %d or a warning that names the partition",
			deleted.topic, got.end, got.report.Warnings, deleted.end)
	case named && !deleted.warned:
		return fmt.Errorf("warnings for %s = %q, want none about its end after a fresh backup", deleted.topic, got.report.Warnings)
	}
	return nil
}
