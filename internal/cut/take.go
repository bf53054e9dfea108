package cut

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

const (
	attempts = 3
	// minPause is the least time between attempts. After one that deferred commits for long, the
	// pause is pausePerLease times as long, so that transactions get most of the time.
	minPause      = 100 * time.Millisecond
	pausePerLease = 2
	// stepTimeout bounds the steps during which no commit waits.
	stepTimeout = 5 * time.Second
)

// ErrUnsupported means that a broker is Apache Kafka.
var ErrUnsupported = errors.New("not all brokers support consistent cuts")

// Take returns a cut, after up to three attempts. The brokers hold their logs for it until
// [Service.Finish], the next cut, or [HoldTime]. Only one goroutine of a cluster should call it.
func (s *Service) Take(ctx context.Context) (*Cut, error) {
	return s.TakeWithout(ctx, func(string) bool { return false })
}

// TakeWithout is Take for a cut that leaves some topics out, so that they need no leaders.
// The topics of the coordinators cannot be excluded.
func (s *Service) TakeWithout(ctx context.Context, excluded func(topic string) bool) (*Cut, error) {
	return s.take(ctx, excluded, false)
}

// TakeUnheld is Take without holds, so it leaves those of another cut in force. It is for a copier
// in another cluster, which must notice by itself that deletion or compaction has overtaken it.
func (s *Service) TakeUnheld(ctx context.Context) (*Cut, error) {
	c, err := s.take(ctx, func(string) bool { return false }, true)
	if err == nil {
		s.Finish(ctx, c.ID)
	}
	return c, err
}

func (s *Service) take(ctx context.Context, excluded func(topic string) bool, unheld bool) (*Cut, error) {
	if err := s.turn.Acquire(ctx); err != nil {
		return nil, err
	}
	defer s.turn.Release()

	for attempt := 1; ; attempt++ {
		t := &taking{Service: s, id: rand.Text(), began: time.Now(), brokers: s.o.Brokers(), excluded: excluded, unheld: unheld}
		c, err := t.run(ctx)
		if err == nil {
			return c, nil
		}
		s.Finish(ctx, t.id)
		if t.leased == 0 { // a broker or a leader is missing, which a moment does not change
			return nil, err
		}
		select { // after the last attempt too, since the caller may try again at once
		case <-ctx.Done():
			return nil, err
		case <-time.After(max(minPause, pausePerLease*min(t.leased, txn.MaxLease))):
		}
		if attempt == attempts {
			return nil, err
		}
	}
}

// Finish lifts the holds of a cut that has been copied or given up. A broker that does not respond
// in time lifts them by itself.
func (s *Service) Finish(ctx context.Context, id string) {
	t := &taking{Service: s, id: id, brokers: s.o.Brokers()}
	_, _ = t.step(ctx, finishStep, txn.MaxLease)
}

// taking is one attempt to take a cut.
type taking struct {
	*Service
	id      string
	began   time.Time
	brokers []int32
	unheld  bool
	leased  time.Duration // from the first lease to the last release

	excluded func(topic string) bool
}

// covers reports whether the cut needs a position in each partition of a topic.
func (t *taking) covers(topic string) bool {
	if topic == topicname.Offsets || topic == topicname.Transactions {
		return true
	}
	return topic != topicname.ShareState && !t.excluded(topic)
}

func (t *taking) run(ctx context.Context) (*Cut, error) {
	known := map[string]int{}
	var leaderless error
	for _, topic := range t.o.Metadata.Topics() {
		known[topic.ID.String()] = len(topic.Partitions)
		for _, p := range topic.Partitions {
			if p.Leader < 0 && t.covers(topic.Name) {
				leaderless = fmt.Errorf("%s-%d has no leader", topic.Name, p.Index)
			}
		}
	}

	// Even without a leader the brokers are asked, so that ErrUnsupported takes precedence.
	_, err := t.step(ctx, prepareStep, stepTimeout)
	if err = cmp.Or(err, leaderless); err != nil {
		return nil, err
	}

	readings, err := t.readUnderLease(ctx)
	if err != nil {
		return nil, err
	}

	// The leaders are read after the readings, so an unchanged epoch shows that a partition kept its leader throughout
	// (invariant 4).
	stored, err := t.readStored(ctx, known)
	if err != nil {
		return nil, fmt.Errorf("reading the leaders from ZooKeeper: %w", err)
	}
	c := &Cut{ID: t.id, Time: t.began}
	if c.Topics, err = assemble(stored, readings); err != nil {
		return nil, err
	}

	for _, topic := range stored {
		if topic.name == topicname.Offsets {
			if c.Offsets, err = t.readOffsets(ctx, topic.leaders, c.Topics[topic.id].Partitions); err != nil {
				return nil, err
			}
		}
		if topic.name == topicname.Offsets || topic.name == topicname.Transactions {
			delete(c.Topics, topic.id)
		}
	}
	c.dropOffsetsOfLaterPartitions()
	return c, nil
}

func (t *taking) readUnderLease(ctx context.Context) (map[int32][]reading, error) {
	began := time.Now()
	var err error
	for _, next := range []step{leaseStep, groupsStep, topicsStep, schemasStep} {
		// The coordinators decide when a lease is over. This timeout only ends the wait for a dead broker.
		if _, err = t.step(ctx, next, 2*txn.MaxLease); err != nil {
			break
		}
	}
	readings, releaseErr := t.step(ctx, releaseStep, stepTimeout)
	t.leased = max(time.Since(began), time.Nanosecond)
	return readings, cmp.Or(err, releaseErr)
}

// step returns once all brokers have responded or the time is up.
func (t *taking) step(ctx context.Context, which step, timeout time.Duration) (map[int32][]reading, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request := stepRequest{ID: t.id, Step: which, Unheld: t.unheld}
	responses := make([][]reading, len(t.brokers))
	errs := make([]error, len(t.brokers))
	var calls sync.WaitGroup
	for i, broker := range t.brokers {
		calls.Go(func() { errs[i] = t.call(ctx, broker, stepCommand, request, &responses[i]) })
	}
	calls.Wait()
	readings := map[int32][]reading{}
	var failure error
	for i, broker := range t.brokers {
		switch {
		case errors.Is(errs[i], command.ErrUnsupported):
			return nil, ErrUnsupported
		case errs[i] != nil:
			failure = fmt.Errorf("broker %d: %w", broker, errs[i])
		}
		readings[broker] = responses[i]
	}
	return readings, failure
}

// readStored returns the topics that a cut must cover, with their leaders. A broker that has been
// replaced as a leader may not know it, and the controller's own cache lags, so only ZooKeeper can tell.
func (t *taking) readStored(ctx context.Context, known map[string]int) ([]storedTopic, error) {
	zk := t.o.ZooKeeper
	if err := zk.Barrier(ctx); err != nil {
		return nil, err
	}
	names, _, err := zk.Children(ctx, znode.Topics)
	if err != nil {
		return nil, err
	}

	var paths []string
	for _, name := range names {
		paths = append(paths, znode.TopicPath(name), znode.DeleteTopicPath(name))
	}
	assignments, err := t.readAll(ctx, paths)
	if err != nil {
		return nil, err
	}

	var stored []storedTopic
	paths = nil
	for _, name := range names {
		data, exists := assignments[znode.TopicPath(name)]
		_, deleting := assignments[znode.DeleteTopicPath(name)]
		if !exists || deleting || !t.covers(name) {
			continue
		}
		topic, err := znode.DecodeTopic(data)
		if err == nil && topic.ID.IsZero() {
			err = errors.New("it has no topic id")
		}
		if err != nil {
			return nil, fmt.Errorf("topic %s: %w", name, err)
		}
		id := topic.ID.String()
		stored = append(stored, storedTopic{name, id, make([]leadership, len(topic.Partitions)), known[id]})
		for i := range len(topic.Partitions) {
			paths = append(paths, znode.StatePath(name, int32(i)))
		}
	}

	states, err := t.readAll(ctx, paths)
	if err != nil {
		return nil, err
	}
	for _, topic := range stored {
		for i := range topic.leaders {
			topic.leaders[i] = leadership{broker: -1, epoch: -1}
			if data, exists := states[znode.StatePath(topic.name, int32(i))]; exists {
				state, err := znode.DecodePartitionState(data)
				if err != nil {
					return nil, fmt.Errorf("%s-%d: %w", topic.name, i, err)
				}
				topic.leaders[i] = leadership{state.Leader, state.LeaderEpoch}
			}
		}
	}
	return stored, nil
}

// readAll returns the data of those znodes that exist.
func (t *taking) readAll(ctx context.Context, paths []string) (map[string][]byte, error) {
	reads, err := t.o.ZooKeeper.GetMany(ctx, paths, false)
	found := map[string][]byte{}
	for i, read := range reads {
		if read.Err == nil {
			found[paths[i]] = read.Data
		} else if !errors.Is(read.Err, jute.ErrNoNode) {
			return nil, fmt.Errorf("%s: %w", paths[i], read.Err)
		}
	}
	return found, err
}
