package backup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
)

// This file is how DeleteTopics and DeleteRecords wait for the backup. round_deletion.go has their rounds.

const (
	// deletionRounds bounds the extra rounds per interval, for applications that delete all the time.
	deletionRounds = 10
	// maxNamedTopics keeps a deletionRequest within command.MaxRequest.
	maxNamedTopics = 3000
)

// deletionRequest asks the controller for a snapshot that has all present records of some topics.
type deletionRequest struct {
	Topics []string `json:",omitzero" since:"2"` // none stands for all
}

// deletion is a deletionRequest that waits. Its request's goroutine owns it.
type deletion struct {
	topics []string
	whole  chan bool // has room for the one result
}

// deletionLimit counts the deletions of one interval.
type deletionLimit struct {
	count int
	since time.Time
	// These are the time of the last deletion that got a round, by this process's clock and by the cluster's.
	lastAsked, lastTime time.Time
}

// BeforeDeletion gives the backup a moment to copy the newest records of topics that are about
// to lose records. A backup that is failing or slow does not prevent the deletion.
func (s *Service) BeforeDeletion(ctx context.Context, topics []string) {
	// Kafka Streams purges these after every commit.
	notWorthKeeping := func(topic string) bool { return strings.HasSuffix(topic, "-repartition") || s.o.excludes(topic) }
	topics = slices.DeleteFunc(slices.Clone(topics), notWorthKeeping)
	if len(topics) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, commandWait)
	defer cancel()
	var q deletionRequest
	if len(topics) <= maxNamedTopics {
		q.Topics = topics
	}

	var whole bool
	controller := s.o.Metadata.Cluster().ControllerID
	err := s.o.call(ctx, controller, deletionCommand, q, &whole)
	if errors.Is(err, command.ErrUnsupported) { // release 0.9.0 or earlier
		err = s.o.call(ctx, controller, deletionCommand, deletionRequest{}, &whole)
	}
	if !whole {
		s.o.Logger.Warn("deleting without a fresh backup, which may lack the newest records", "topics", topics, "err", err)
	}
}

func (s *Service) serveDeletion(ctx context.Context, q deletionRequest) (whole bool, err error) {
	if !s.o.IsController() {
		return false, wire.NotController
	}
	if s.o.Settings == nil {
		return false, ErrDisabled
	}

	limit, failing := s.countDeletion()
	switch {
	case failing || limit.count > 2*deletionRounds:
		return false, nil
	case limit.count > deletionRounds:
		s.catchUp(ctx, limit)
		return false, nil
	case len(q.Topics) == 0:
		response, err := s.serveNow(ctx, time.Time{})
		return response.Done(), err
	}
	return s.awaitTopics(ctx, q.Topics), nil
}

// countDeletion also reports whether the latest round wrote no snapshot.
func (s *Service) countDeletion() (limit deletionLimit, failing bool) {
	now := s.o.now()
	s.mu.Lock()
	defer s.mu.Unlock()

	l := &s.mu.deletionLimit
	if time.Since(l.since) > s.interval() {
		*l = deletionLimit{since: time.Now()}
	}
	l.count++
	if l.count <= deletionRounds {
		l.lastAsked = time.Now()
		l.lastTime = now
	}
	return *l, s.mu.status.failed
}

// catchUp waits for a complete cut from after the last deletion that got a round. Those rounds have copied only
// their own topics, so a script that deletes many would otherwise find the rest as old as the last regular round.
func (s *Service) catchUp(ctx context.Context, limit deletionLimit) {
	if asked := s.askedAt.Load(); asked == nil || asked.Before(limit.lastAsked) {
		s.askedAt.Store(&limit.lastAsked)
	}
	s.deleting.Wake()

	s.await(ctx, func(status Status) bool {
		failedAgain := !status.attempted.Before(limit.lastAsked) && len(status.Problems) > 0
		return failedAgain || !status.CompleteAt.Before(limit.lastTime)
	})
}

// awaitTopics reports whether a snapshot has got all present records of the topics within commandWait.
func (s *Service) awaitTopics(ctx context.Context, topics []string) bool {
	d := &deletion{topics: topics, whole: make(chan bool, 1)}
	s.mu.Lock()
	s.mu.deletions = append(s.mu.deletions, d)
	s.mu.Unlock()
	s.deleting.Wake()

	ctx, cancel := context.WithTimeout(ctx, commandWait)
	defer cancel()
	select {
	case whole := <-d.whole:
		return whole
	case <-ctx.Done():
		s.endWait(d, false)
		return false
	}
}

// endWait gives a deletion its result, unless it has one.
func (s *Service) endWait(d *deletion, whole bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.mu.deletions, d); i >= 0 {
		s.mu.deletions = slices.Delete(s.mu.deletions, i, i+1)
		d.whole <- whole
	}
}

func (s *Service) waitingDeletions() []*deletion {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.mu.deletions)
}
