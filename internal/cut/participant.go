package cut

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
)

// HoldTime is how long leaders keep deletion and compaction from overtaking a cut that is being copied.
const HoldTime = 10 * time.Minute

// step is one of the steps in the package comment, or finishStep, which lifts the holds.
type step string

const (
	prepareStep step = "prepare"
	leaseStep   step = "lease"
	groupsStep  step = "groups"
	topicsStep  step = "topics"
	schemasStep step = "schemas"
	releaseStep step = "release"
	finishStep  step = "finish"
)

// stepRequest has readings as its response to releaseStep. Until then they stay with the broker,
// so that commits do not wait while they are encoded.
type stepRequest struct {
	ID     string
	Step   step
	Unheld bool `json:",omitzero"`
}

var (
	errUnknownCut   = errors.New("the broker has restarted, or has begun another cut")
	errLeaseEnded   = errors.New("transaction markers or brokers were too slow, and commits could wait no longer")
	errNoWatermark  = errors.New("the new leader does not know the high watermark yet")
	errUnreconciled = errors.New("a transaction that was open at a possible loss is not reconciled yet")
)

// participant is one broker's part in one cut.
type participant struct {
	id     string
	unheld bool
	expiry *time.Timer // lifts the holds; set before the participant is shared
	leases []int32     // the partitions of __transaction_state; likewise
	mu     struct {
		sync.Mutex // guards led and the readings in it; a leaf
		led        map[wire.TopicPartition]*ledPartition
	}
}

type ledPartition struct {
	partition *replica.Partition
	hold      *storage.Hold // nil if the cut is unheld
	reading   reading
	complete  bool // reading has all of its fields
}

// readIn returns the step in which the end of a topic is read.
func readIn(topic string) step {
	switch topic {
	case topicname.Transactions:
		return leaseStep
	case topicname.Offsets:
		return groupsStep
	case wire.SchemasTopic:
		return schemasStep
	}
	return topicsStep
}

func (s *Service) serveStep(ctx context.Context, q stepRequest) ([]reading, error) {
	if q.Step == prepareStep {
		return nil, s.prepare(ctx, q.ID, q.Unheld)
	}
	p := s.participant(q.ID)
	if p == nil {
		return nil, errUnknownCut
	}
	switch q.Step {
	case leaseStep:
		return nil, s.askCoordinators(ctx, p, (*txn.Machine).Hold)
	case groupsStep, topicsStep, schemasStep:
		return nil, s.readEnds(p, q.Step)
	case releaseStep:
		if err := s.askCoordinators(ctx, p, (*txn.Machine).Release); err != nil {
			return nil, err
		}
		return p.readings(), nil
	case finishStep:
		p.lift()
		s.dropUnheld(p)
		return nil, nil
	}
	return nil, fmt.Errorf("unknown step %q", q.Step)
}

func (s *Service) participant(id string) *participant {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range []*participant{s.mu.latest, s.mu.unheld} {
		if p != nil && p.id == id {
			return p
		}
	}
	return nil
}

// replace makes a cut the only one for which logs are held. next may be nil.
func (s *Service) replace(next *participant) {
	s.mu.Lock()
	previous := s.mu.latest
	s.mu.latest = next
	s.mu.Unlock()
	if previous != nil {
		previous.expiry.Stop()
		previous.lift()
	}
}

// Hold returns this broker's hold on a partition for a cut. It is nil if the partition was not
// led here, or if a later cut has been begun.
func (s *Service) Hold(id string, tp wire.TopicPartition) *storage.Hold {
	if p := s.participant(id); p != nil {
		return p.find(tp).hold
	}
	return nil
}

// prepare does all that may be slow, such as loading logs, before any commit waits.
func (s *Service) prepare(ctx context.Context, id string, unheld bool) error {
	p := &participant{id: id, unheld: unheld}
	p.mu.led = map[wire.TopicPartition]*ledPartition{}
	for _, partition := range s.o.Replicas.Partitions() {
		led := p.begin(partition)
		if led == nil {
			continue
		}
		p.add(led)
		start, err := partition.Earliest(ctx)
		if err = errors.Join(err, ctx.Err()); err != nil {
			p.lift()
			return fmt.Errorf("%s: %w", partition.TopicPartition, err)
		}
		led.reading.Position.Start = start
		if readIn(partition.Topic) == leaseStep {
			led.complete = true // only its epoch matters, and a lost lease fails releaseStep
			p.leases = append(p.leases, partition.Index)
		}
	}
	if unheld {
		s.setUnheld(p)
	} else {
		p.expiry = time.AfterFunc(HoldTime, p.lift)
		s.replace(p)
	}
	s.dropStaleReplays()
	return nil
}

// begin returns nil unless this broker leads the partition, and a cut covers it.
func (p *participant) begin(partition *replica.Partition) *ledPartition {
	epoch := partition.View().LeaderEpoch
	log, code := partition.Leading(epoch)
	if code != wire.None || partition.Topic == topicname.ShareState {
		return nil
	}
	var hold *storage.Hold
	if !p.unheld {
		hold = log.Hold()
	}
	return &ledPartition{partition: partition, hold: hold, reading: reading{
		Name: partition.TopicPartition, TopicID: log.TopicID().String(), Position: Partition{Epoch: epoch},
	}}
}

// readEnds reads the high watermarks that belong to a step. A partition whose leader has changed
// stays incomplete, and assemble finds it missing.
func (s *Service) readEnds(p *participant, current step) error {
	for _, partition := range s.o.Replicas.Partitions() {
		if readIn(partition.Topic) != current {
			continue
		}

		view := partition.View()
		led := p.find(partition.TopicPartition)
		if led.partition != partition && view.LeaderEpoch == 0 { // created since prepareStep, so it starts at 0
			if created := p.begin(partition); created != nil {
				led = *created
			}
		}
		if led.partition != partition {
			continue
		}

		position := &led.reading.Position
		position.Stable = partition.LastStableOffset()
		position.End = partition.HighWatermark()
		log, code := partition.Leading(position.Epoch)
		led.complete = code == wire.None
		p.add(&led)
		if !led.complete {
			continue
		}

		// The previous leader may have acknowledged more (KIP-207).
		if position.End < min(view.EpochStart, log.EndOffset()) || partition.Comparing() {
			return fmt.Errorf("%s: %w", partition.TopicPartition, errNoWatermark)
		}
		// Its other partitions may have their commit marker, and no lease waits for this one.
		if s.o.Reconciler.StableAtSuspect(partition, position.Stable, position.End) {
			return fmt.Errorf("%s: %w", partition.TopicPartition, errUnreconciled)
		}
	}
	return nil
}

// responses is a coordinator.Caller. It has room for the responses of all coordinators, each of which
// holds it at most once.
type responses chan wire.Code

func (r responses) Respond(response any) { r <- response.(wire.Code) }
func (r responses) Fail(code wire.Code)  { r <- code }

// askCoordinators takes or releases the leases, and returns an error unless all agree.
func (s *Service) askCoordinators(ctx context.Context, p *participant,
	ask func(*txn.Machine, string, coordinator.Caller, time.Time, *coordinator.Effects)) error {
	codes := make(responses, len(p.leases))
	for _, partition := range p.leases {
		s.o.Transactions.Do(partition, codes, func(m *txn.Machine, now time.Time, out *coordinator.Effects) {
			ask(m, p.id, codes, now, out)
		})
	}
	for range p.leases {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case code := <-codes:
			if code == wire.RequestTimedOut {
				return errLeaseEnded
			}
			if code != wire.None {
				return fmt.Errorf("a transaction coordinator is not ready: %v", code)
			}
		}
	}
	return nil
}

// find returns a copy of a partition's entry, or the zero value.
func (p *participant) find(tp wire.TopicPartition) ledPartition {
	p.mu.Lock()
	defer p.mu.Unlock()
	if led := p.mu.led[tp]; led != nil {
		return *led
	}
	return ledPartition{}
}

func (p *participant) add(led *ledPartition) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.led[led.reading.Name] = led
}

func (p *participant) readings() (all []reading) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, led := range p.mu.led {
		if led.complete {
			all = append(all, led.reading)
		}
	}
	return all
}

func (p *participant) lift() {
	if p.unheld {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, led := range p.mu.led {
		led.hold.Lift()
	}
}
