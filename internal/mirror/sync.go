package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// existsHere is a reason to skip a topic.
const existsHere = "it already exists in this cluster"

// findings is the outcome of one sync. It is immutable once published.
type findings struct {
	topics       map[string]SourceTopic // those that the link mirrors or should
	groups       []Group
	reports      reports
	skipped      map[string]string
	activeGroups []string
	differing    []OffsetDifference
	localACLs    []string
	rejected     []string // configs
	problems     []string
}

func (f *findings) note(what string, err error) {
	const most = 20
	if err != nil && len(f.problems) < most {
		f.problems = append(f.problems, fmt.Sprintf("%s: %v", what, err))
	}
}

// keepInSync copies everything but records while this broker is the active controller.
func (r *runner) keepInSync(ctx context.Context) {
	for interval := syncInterval; sleep(ctx, interval, nil); {
		began := time.Now()
		_ = r.syncing.do(ctx, func() error { // fails only when ctx ends
			if _, err := r.current(r.s.state()); !r.s.o.Controller.IsActive() {
				r.copied = nil
				r.findings.Store(&findings{})
			} else if err == nil && r.link.Once {
				_, _ = r.promoteLocked(ctx, Request{}) // the status shows what it waits for
			} else if err == nil {
				r.syncLocked(ctx)
			}
			return nil
		})
		interval = min(max(syncInterval, 4*time.Since(began)), 5*syncInterval) // a large source is asked less often
	}
}

// sync does at once what keepInSync would do next, unless ctx ends first.
func (r *runner) sync(ctx context.Context) {
	_ = r.syncing.do(ctx, func() error { r.syncLocked(ctx); return nil })
}

func (r *runner) syncLocked(ctx context.Context) *findings {
	bounded, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	f := &findings{topics: map[string]SourceTopic{}, skipped: map[string]string{}}
	source, topics, err := r.describe(bounded, nil)
	if err != nil {
		f.problems, f.skipped = []string{err.Error()}, r.findings.Load().skipped
	} else {
		f.note("copying topics", r.syncTopics(bounded, source, topics, f))
		f.note("copying group offsets", r.syncOffsets(bounded, source, f))
		f.note("copying ACLs", r.syncACLs(bounded, source, nil, f))
	}
	if ctx.Err() != nil {
		return f
	}
	if old := r.findings.Swap(f); len(f.problems) > 0 && len(old.problems) == 0 {
		r.log.Warn("link is not in sync; retrying", "problems", f.problems)
	}
	return f
}

func (r *runner) syncTopics(ctx context.Context, source Source, topics map[string]SourceTopic, f *findings) error {
	current, b := r.s.state(), r.s.o.Broker
	link, err := r.current(current)
	if err != nil {
		return err
	}
	matches, err := matcher(link.Topics)
	if err != nil {
		return err
	}
	for name, from := range topics {
		t, known := current.topics[name]
		ours, exists := t.LinkID == link.ID, r.s.partitionCount(name, t) > 0
		switch {
		case link.excludes(name), ours && t.State != Mirroring:
		case ours && exists && t.SourceID.replacedBy(from.ID): // its leaders stop
		case !(ours && exists) && !matches(name):
		case known && !ours && t.State != Finished:
			f.skipped[name] = "link " + t.Link + " mirrors it"
		case !(ours && exists) && b.Metadata.Topic(name) != nil:
			f.skipped[name] = existsHere
		case from.Err != nil:
			f.note("topic "+name, from.Err)
		default:
			f.topics[name] = from
		}
	}
	if len(f.topics) == 0 {
		return nil
	}
	configs, err := source.Configs(ctx, slices.Sorted(maps.Keys(f.topics)))
	f.note("reading topic configs", err)
	var planned []controller.NewTopic
	for _, name := range slices.Sorted(maps.Keys(f.topics)) {
		t, from := current.topics[name], f.topics[name]
		wanted, known := configs[name]
		if !known && err != nil { // this cluster's default retention might delete the copy
			continue
		}
		wanted, rejected := usableConfigs(b.Config.Load(), wanted)
		if rejected != nil {
			f.rejected = append(f.rejected, fmt.Sprintf("%s: %v", name, rejected))
		}
		if r.s.partitionCount(name, t) > 0 {
			f.note("adding partitions to "+name, r.addPartitions(ctx, name, t, len(from.Partitions)))
			f.note("configuring "+name, r.configure(ctx, name, t, wanted))
			continue
		}
		plan, err := b.PlanCopy(ctx, name, len(from.Partitions), from.Replicas, link.ReplicationFactor, wanted)
		if f.note("creating "+name, err); err == nil {
			planned = append(planned, plan)
		}
	}
	return r.createTopics(ctx, current, r.protect(ctx, source, planned, f), f)
}

// createTopics creates topics that did not exist when the state was before (invariant 1).
func (r *runner) createTopics(ctx context.Context, before *state, planned []controller.NewTopic, f *findings) error {
	if len(planned) == 0 {
		return nil
	}
	now := time.Now().UnixMilli()
	err := r.s.store.update(ctx, func(next *state) error {
		for _, plan := range planned {
			if id := next.topics[plan.Name].ID; id != before.topics[plan.Name].ID && id != topicID(plan.ID) {
				return fmt.Errorf("another link is creating %s", plan.Name)
			}
			next.topics[plan.Name] = topicNode{ID: topicID(plan.ID), Link: r.link.Name, LinkID: r.link.ID, State: Mirroring,
				Origin: Origin{r.link.Cluster, topicID(f.topics[plan.Name].ID)}, Created: now, Configs: plan.Config}
		}
		_, err := r.current(next)
		return err
	})
	if err != nil {
		return err
	}
	// A creation that outlived this call could lose its znode to the next attempt.
	cache := r.s.o.Broker.Metadata
	for i, err := range r.s.o.Controller.CreateTopics(r.s.ctx, planned) {
		name := planned[i].Name
		if f.note("creating "+name, err); err == nil {
			r.events.Info("created mirrored topic", "topic", name, "partitions", len(planned[i].Assignment))
			cache.WaitFor(func() bool { return cache.Topic(name) != nil }, ctx.Done())
		}
	}
	return nil
}

func (r *runner) addPartitions(ctx context.Context, name string, t topicNode, count int) error {
	if int(r.s.partitionCount(name, t)) >= count {
		return nil
	}
	response, err := local[*kmsg.CreatePartitionsResponse](ctx, r.s, &kmsg.CreatePartitionsRequest{
		Topics:        []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: int32(count)}},
		TimeoutMillis: int32(peerTimeout.Milliseconds()),
	})
	if err != nil {
		return err
	}
	return ResponseError(response.Topics[0].ErrorCode, response.Topics[0].ErrorMessage)
}

// local sends a request to this broker.
func local[R kmsg.Response](ctx context.Context, s *Service, request kmsg.Request) (R, error) {
	response, err := s.o.Broker.Local(ctx, request)
	typed, _ := response.(R)
	return typed, err
}

// ResponseError returns the error of a Kafka response, or nil.
func ResponseError(code int16, message *string) error {
	switch {
	case code == 0:
		return nil
	case message == nil || *message == "":
		return wire.Code(code)
	}
	return fmt.Errorf("%w: %s", wire.Code(code), *message)
}
