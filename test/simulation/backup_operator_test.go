package simulation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"barnabas/internal/bucket/memory"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// This file is the second part of a seed of TestBackup: a random operator purges and deletes topics beside a paced
// backlog. backup_restores_test.go checks what can then be restored.

const (
	purgeInterval = 20 * time.Second // between cuts
	backlogTopics = 10
	jobGroup      = "job"
	ordersTopic   = "orders"
)

// purger is the operator, a job that writes one result for each input, and the producer of ordersTopic.
// Each of their topics has one partition.
type purger struct {
	backedUp
	input, output string
	ids           map[string]string // of the topics, by name
	faultyStore   bool
	brokerDown    bool

	committed int64 // by the job; -1 before its first commit
	purges    []removal
	deletions map[string]removal // by topic
	moments   []time.Time        // the ends of the steps
}

// removal is a purge or a deletion. The purger notes only those that have succeeded.
type removal struct {
	topic      string
	start, end int64     // of the log before it
	at         time.Time // of the response
}

func simulatePurges(seed uint64, h *history, totals *totals) {
	p := startPurger(seed, purgeInterval, h, totals)
	p.output = pick(p.rng, "job.out", "job_in")
	p.faultyStore = p.rng.chance(0.2)
	if p.rng.chance(0.4) {
		p.run(p.prepare, p.operate, p.restoreHere)
		return
	}

	// On an external ZooKeeper, a restore in the same cluster would wait for that broker.
	p.brokerDown = p.rng.chance(0.5)
	p.run(p.prepare, p.operate, p.restoreElsewhere)
}

//race:off repeats a path of TestBackup
func TestPurgesBesideABacklogLoseNoRecordAndSkipNoWork(t *testing.T) {
	simulate := func(seed uint64, _ []fault, h *history, totals *totals) {
		h.start = time.Now()
		p := startPurger(seed, purgeInterval, h, totals)
		p.output = "job_in"

		purgeInput := func() error {
			wait(p.ctx, purgeInterval+time.Second)
			err := errors.Join(p.write(p.input, 3, 10), p.work(), p.purge(p.input))
			p.moments = append(p.moments, time.Now())
			return err
		}
		deleteAfterAGap := func() error {
			return errors.Join(p.leaveGap(ordersTopic), p.write(ordersTopic, 10, 10), p.delete(ordersTopic))
		}
		p.run(p.prepare, purgeInput, deleteAfterAGap, p.restoreElsewhere)
	}
	runSeed(t, settings{simulate: simulate, logs: readSettings(t).logs}, 1, &totals{})
}

func startPurger(seed uint64, interval time.Duration, h *history, totals *totals) *purger {
	store := &backups{memory.New(), map[string]string{"backup.max.lag.ms": fmt.Sprint(3 * interval.Milliseconds())}}
	x := startBackedUp(newRandom(seed).fork(), h, totals, store, time.Millisecond, false)
	x.w.net.setDistance(0)
	return &purger{backedUp: x, input: "job.in", ids: map[string]string{}, deletions: map[string]removal{}, committed: -1}
}

// run stops at the first phase that fails, and destroys the cluster.
func (p *purger) run(phases ...func() error) {
	defer p.destroy()
	for _, phase := range phases {
		if err := phase(); err != nil {
			p.w.history.violate(restorable, "%v", err)
			return
		}
	}
}

// prepare leaves a complete cut, and a backlog for the next.
func (p *purger) prepare() error {
	if !p.eventually(p.healthy) || !p.createTopics() || !p.commitOffsets(ordersTopic, map[string]int64{"idle": 0}) {
		return errReported
	}
	if p.rng.chance(0.7) { // otherwise the job's group is in no complete cut
		if err := p.work(); err != nil {
			return err
		}
	}

	if p.brokerDown {
		p.loseBroker()
	}

	// The controller estimates a backlog by the size of earlier records. So these few count as 8 MB a topic, and
	// take a second of the pacing each.
	if err := p.writeBacklog(1, megabyte/4); err != nil {
		return err
	}
	if !p.backUpNow(nil) {
		return errReported
	}
	return p.writeBacklog(32, 10)
}

func (p *purger) loseBroker() {
	p.w.history.add("fault", "broker 3 goes down for good")
	p.w.machines[2].current().exit(24 * time.Hour)
	wait(p.ctx, 2*sessionTimeout)
	clear(p.leaders)
}

func (p *purger) createTopics() bool {
	for i := range backlogTopics {
		if !p.create(fmt.Sprint("backlog-", i), 1, 1) {
			return false
		}
	}

	for _, name := range []string{ordersTopic, p.input} {
		if !p.create(name, 1, pick(p.rng, []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 2, 1})...) {
			return false
		}
		if p.rng.chance(0.3) {
			p.setConfig(name, "segment.bytes", "1024")
			p.setConfig(name, "retention.bytes", "1024")
		}
	}

	// CreateTopics would reject a name that differs from the input's only in '.' and '_'.
	assignment := []byte(`{"version":1,"partitions":{"0":[1,2,3]}}`)
	if _, _, err := p.w.zk.admin.Create(p.ctx, znode.TopicPath(p.output), assignment, zookeeper.Persistent); err != nil {
		p.w.history.violate(liveness, "creating %s: %v", p.output, err)
		return false
	}
	if _, _, ok := p.bounds(p.output); !ok {
		return false
	}

	for _, name := range []string{ordersTopic, p.input, p.output} {
		p.ids[name] = p.w.tree.id(wire.TopicPartition{Topic: name}).topicID.String()
	}
	return p.eventually(func() error { return p.setConfig(p.output, "retention.ms", "-1").Err() })
}

// write first finds the leader, since the broker that a client asks may be down.
func (p *purger) write(topic string, records, size int) error {
	if _, _, ok := p.bounds(topic); !ok {
		return errReported
	}
	return p.writeFiller(topic, records, size)
}

func (p *purger) writeBacklog(records, size int) error {
	for i := range backlogTopics {
		if err := p.write(fmt.Sprint("backlog-", i), records, size); err != nil {
			return err
		}
	}
	return nil
}

// operate begins shortly before or after the next cut.
func (p *purger) operate() error {
	wait(p.ctx, purgeInterval+p.rng.between(-2*time.Second, 2*time.Second))

	var injecting sync.WaitGroup
	defer injecting.Wait()
	ctx, cancel := context.WithCancel(p.ctx)
	defer cancel()
	if rng := p.rng.fork(); p.faultyStore {
		injecting.Go(func() { p.w.backups.injectFaults(ctx, p.w.history, rng) })
	}

	for range 2 + p.rng.IntN(6) {
		if err := p.step(pick(p.rng, ordersTopic, p.input)); err != nil {
			return err
		}
		p.moments = append(p.moments, time.Now())
	}
	return nil
}

// step writes to a topic, and then removes records of it in one of four ways.
func (p *purger) step(topic string) error {
	if _, deleted := p.deletions[topic]; deleted {
		wait(p.ctx, p.rng.between(0, 10*time.Second))
		return nil
	}

	err := p.write(topic, 1+p.rng.IntN(30), 100)
	if err == nil && topic == p.input {
		err = p.work()
	}
	if err != nil {
		return err
	}

	switch pick(p.rng, "purge", "purge", "gap", "delete", "expire") {
	case "gap":
		return p.leaveGap(topic)
	case "purge":
		return p.purge(topic)
	case "delete":
		return p.delete(topic)
	}
	wait(p.ctx, 2500*time.Millisecond) // for the next check of retention
	return nil
}

// work adds an input, writes the results of all new ones, and commits.
func (p *purger) work() error {
	if err := p.write(p.input, 1, 100); err != nil {
		return err
	}
	_, end, ok := p.bounds(p.input)
	if !ok {
		return errReported
	}

	if err := p.write(p.output, int(end-max(p.committed, 0)), 10); err != nil {
		return err
	}
	if !p.commitOffsets(p.input, map[string]int64{jobGroup: end}) {
		return errReported
	}
	p.committed = end
	return nil
}

func (p *purger) purge(topic string) error {
	return p.purgeBeside(topic, topic == ordersTopic || p.rng.chance(0.3))
}

// purgeBeside removes all records. Those that a producer adds after the request are in no snapshot, and must stay.
func (p *purger) purgeBeside(topic string, withProducer bool) error {
	var producing sync.WaitGroup
	var produceErr error
	ctx, stop := context.WithCancel(p.ctx)
	if withProducer {
		producer := p.w.newClient(p.ctx, "producer", p.rng.fork())
		maps.Copy(producer.leaders, p.leaders)
		producing.Go(func() {
			defer producer.close()
			for i := 0; i < 100 && produceErr == nil && ctx.Err() == nil; i++ {
				produceErr = producer.writeFiller(topic, 1, 10)
			}
		})
	}

	purged, err := p.remove("purge", topic, func() error { return p.deleteRecordsBelow(topic, -1) })
	stop()
	producing.Wait()
	if purged != nil {
		p.purges = append(p.purges, *purged)
	}
	return errors.Join(err, produceErr)
}

// leaveGap purges a topic without the backup, which then lacks at least its newest record.
func (p *purger) leaveGap(topic string) error {
	if err := p.write(topic, 1, 10); err != nil {
		return err
	}

	p.w.history.add("operator", "purge of %s without the backup", topic)
	return p.sendDeletion(p.leader(wire.TopicPartition{Topic: topic}), withoutBackup(recordsDeletion(topic, -1)))
}

func (p *purger) delete(topic string) error {
	deleted, err := p.remove("deletion", topic, func() error { return p.deleteTopics(topic) })
	if deleted != nil {
		p.deletions[topic] = *deleted
	}
	return err
}

// remove sends a request, and returns nil if the backup has rejected it. Only a faulty store is a reason for that, and
// the topic must then keep its records.
func (p *purger) remove(kind, topic string, send func() error) (*removal, error) {
	earlier := p.w.history.count()
	start, end, ok := p.bounds(topic)
	if !ok {
		return nil, errReported
	}

	p.w.history.add("operator", "%s of %s, which has the offsets [%d, %d)", kind, topic, start, end)
	err := send()
	rejected := errors.Is(err, errNotBackedUp) && p.faultyStore
	if err != nil && !rejected {
		return nil, fmt.Errorf("%s of %s: %w", kind, topic, err)
	}

	var startAfter int64
	if rejected {
		p.w.history.add("operator", "%s of %s: %v", kind, topic, err)
		if startAfter, _, ok = p.bounds(topic); !ok {
			return nil, errReported
		}
	}

	// Retention does not wait for the backup, and may have run meanwhile.
	logged := p.w.history.textFrom(earlier, true)
	expired := regexp.MustCompile(`partition=` + regexp.QuoteMeta(topic) + `-0 reason=retention.bytes .* log_start_offset=(\d+)`)
	for _, match := range expired.FindAllStringSubmatch(logged, -1) {
		offset, _ := strconv.ParseInt(match[1], 10, 64) // the pattern has only digits
		start = max(start, offset)
	}

	switch {
	case startAfter > start:
		return nil, fmt.Errorf("start of %s after a rejected %s = %d, want %d", topic, kind, startAfter, start)
	case rejected:
		return nil, nil
	}
	return &removal{topic: topic, start: start, end: end, at: time.Now()}, nil
}

// bounds returns the log start offset and the high watermark of a topic's first partition.
func (x backedUp) bounds(topic string) (start, end int64, ok bool) {
	tp := wire.TopicPartition{Topic: topic}
	ok = x.eventually(func() error {
		start = x.earliest(tp)
		end = x.listOffset(x.leader(tp), asConsumer, tp, latest)
		if start < 0 || end < 0 {
			return fmt.Errorf("%s has no leader that lists its offsets", tp)
		}
		return nil
	})
	return start, end, ok
}
