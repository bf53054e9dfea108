package mirror

import (
	"context"
	"errors"
	"reflect"
	"time"

	"barnabas/internal/mirror/compare"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file reads both clusters for compare.Compare, and stores the result.

// accessInterval is how often a link reads the users, the group configs, and the ACLs that it does not copy.
const accessInterval = 15 * time.Second

// readings is the input of the last comparison. A sync reads again only what is due. It is immutable once published.
type readings struct {
	source compare.Source
	here   compare.Local

	accessAt       time.Time
	topics         int // the link's at accessAt; another topic may bring ACLs
	groupConfigsAt time.Time
	localAt        time.Time
	localZxid      int64 // of the state at localAt; a change of a topic's configs or a truncation changes it
}

// expire makes all readings due.
func (r *readings) expire() {
	r.accessAt = time.Time{}
	r.groupConfigsAt = time.Time{}
	r.localAt = time.Time{}
}

// compareClusters reads what is due from both clusters, and puts their differences into f.omissions. It
// follows the copying steps of a sync, and does nothing if the source is not a cluster. topics are all that
// the source has listed.
func (r *runner) compareClusters(ctx context.Context, source Source, topics map[string]SourceTopic, f *findings) {
	cluster, live := source.(Cluster)
	if !live {
		return
	}
	current := r.manager.state()
	link := current.Links[r.link.Name]
	there, here := &f.read.source, &f.read.here
	there.Topics = topics
	there.Mirrored = f.topics
	there.Awaited = f.awaited
	there.Skipped = f.skipped
	there.Deleted = f.deleted
	there.Groups = f.groups
	there.AllGroups = f.allGroups
	there.Offsets = f.offsets.queue.Latest
	there.Starts = readStarts(ctx, cluster, f)
	here.Reports = f.reports
	here.Topics = r.manager.localTopics()
	r.readSchemaCopy(ctx, here)

	mirrored := len(current.TopicsOf(link.ID, Mirroring))
	if time.Since(f.read.accessAt) >= accessInterval || f.read.topics != mirrored {
		f.read.accessAt = time.Now()
		f.read.topics = mirrored
		r.readAccess(ctx, cluster, there, here)
	}
	if time.Since(f.read.groupConfigsAt) >= max(accessInterval, configInterval(len(there.GroupConfigs.Value))) {
		f.read.groupConfigsAt = time.Now()
		configs, err := cluster.GroupConfigs(ctx, f.groups)
		if err != nil { // a source that is failing must not take the steps from a failover
			configs = there.GroupConfigs.Value
		}
		there.GroupConfigs = compare.Read(configs, err)
	}
	localInterval := configInterval(len(here.Topics) + len(here.Groups.Value) + len(here.Shares.Value))
	if time.Since(f.read.localAt) >= localInterval || f.read.localZxid != current.Zxid {
		f.read.localAt = time.Now()
		f.read.localZxid = current.Zxid
		r.manager.readLocal(ctx, link, here)
	}
	f.omissions = compare.Compare(compare.Input{Broker: r.manager.o.Broker.Config.Load(), State: current, Link: link, Source: there, Here: *here})
	f.compared = true
}

// compareAtFailover compares what this cluster has now with what is last known of the source.
func (m *Manager) compareAtFailover(ctx context.Context, name string, f *findings, reports plan.Reports, failover compare.Failover) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	current := m.state()
	in := compare.Input{Broker: m.o.Broker.Config.Load(), State: current, Link: current.Links[name], Here: f.read.here, Failover: &failover}
	if f.compared {
		in.Source = &f.read.source
	}
	in.Here.Reports = reports
	in.Here.Topics = m.localTopics()
	in.Here.ACLs = m.localACLs(ctx)
	in.Here.Users = compare.Read(listUsers(ctx, m.o.Broker.Local))
	m.readLocal(ctx, in.Link, &in.Here)
	f.omissions = compare.Compare(in)
	f.compared = true
}

// storeOmissions stores an abridged f.omissions in the link's znode, so that a failover can report the
// differences when the source cannot be asked.
func (r *runner) storeOmissions(ctx context.Context, f *findings) error {
	stored := state.Abridge(f.omissions)
	before := r.manager.state().Links[r.link.Name]
	if reflect.DeepEqual(stored, before.Omissions) && before.Compared == f.compared {
		return nil
	}
	return r.manager.store.update(ctx, func(next *state.Tree) error {
		link, err := r.current(next)
		link.Omissions = stored
		link.Compared = f.compared
		next.Links[r.link.Name] = link
		return err
	})
}

// readStarts returns the partitions' log start offsets here and at the source, which show whether a copy lacks
// the source's oldest records. It takes them from the leaders' reports, and asks the source where a report is
// doubtful. An interrupted partition may keep an earlier result, and one without both offsets is left out.
func readStarts(ctx context.Context, source Cluster, f *findings) map[wire.TopicPartition]compare.Starts {
	starts := map[wire.TopicPartition]compare.Starts{}
	for tp, earlier := range f.read.source.Starts {
		// A partition that is interrupted keeps its last result, unless its log is being replaced.
		r, reported := f.reports[tp]
		_, mirrored := f.topics[tp.Topic]
		if mirrored && (!reported || (!r.Truncating && r.Start >= earlier.Here)) {
			starts[tp] = earlier
		}
	}

	var doubtful []wire.TopicPartition
	for tp, r := range f.reports {
		switch {
		case r.Copying && r.SourceStart >= r.Start:
			starts[tp] = compare.Starts{Here: r.Start, Source: r.SourceStart}
		case r.Copying, r.StopReason == plan.TailIsRemote:
			// The leader's value may be older than its own log start offset.
			doubtful = append(doubtful, tp)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	read, _ := source.Starts(ctx, doubtful)
	for _, tp := range doubtful {
		r := f.reports[tp]
		start, known := read[tp]
		switch {
		case known:
			starts[tp] = compare.Starts{Here: r.Start, Source: start}
		case r.Copying: // a failed request must not let a promotion pass
			starts[tp] = compare.Starts{Here: r.Start, Source: r.SourceStart}
		default:
			delete(starts, tp)
		}
	}
	return starts
}

func (m *Manager) localTopics() map[string]compare.LocalTopic {
	topics := map[string]compare.LocalTopic{}
	for _, t := range m.o.Broker.Metadata.Topics() {
		topics[t.Name] = compare.LocalTopic{ID: state.TopicID(t.ID), Partitions: int32(len(t.Partitions))}
	}
	return topics
}

// readLocal reads this cluster's topic and group configs into here. It reads the groups' offsets only if the
// link may have set records aside, because the comparison needs them only then.
func (m *Manager) readLocal(ctx context.Context, link state.LinkNode, here *compare.Local) {
	// A node that hangs should delay the recovery point by one timeout, and not by one for each reading.
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	here.TopicConfigs = compare.Read(m.localConfigs(ctx, znode.TopicEntity))
	here.GroupConfigs = compare.Read(m.localConfigs(ctx, znode.GroupEntity))
	if !link.Truncated {
		return
	}
	here.Groups = compare.Read(m.linkedGroups(ctx, link.ID))
	here.Shares = compare.Read(m.linkedShares(ctx, link.ID))
}

// readAccess reads the SCRAM users of both clusters for the comparison, and their ACLs unless the link copies
// those. It also notes whether the source is known to have no schemas.
func (r *runner) readAccess(ctx context.Context, source Cluster, there *compare.Source, here *compare.Local) {
	if !r.link.ACLs { // otherwise syncACLs has just read them
		acls, err := listACLs(ctx, source.Request)
		if errors.Is(err, wire.SecurityDisabled) {
			err = nil
		}
		there.ACLs = compare.Read(acls, err)
		here.ACLs = r.manager.localACLs(ctx)
	}
	there.Users = compare.Read(listUsers(ctx, source.Request))
	here.Users = compare.Read(listUsers(ctx, r.manager.o.Broker.Local))
	_, listed := there.Topics[wire.SchemasTopic]
	there.NoSchemas = !listed && here.HasRegistry && r.sourceHasNoSchemas(ctx, source)
}

func (m *Manager) localACLs(ctx context.Context) compare.Reading[plan.ACLs] {
	if m.o.Broker.Authorizer == nil {
		return compare.Read(plan.ACLs{}, nil)
	}
	return compare.Read(listACLs(ctx, m.o.Broker.Local))
}

// readSchemaCopy notes for the comparison whether this cluster has a schema registry and, unless the topic of
// schemas is mirrored, what Options.SchemaCopy reports.
func (r *runner) readSchemaCopy(ctx context.Context, here *compare.Local) {
	_, hasTopic := here.Topics[wire.SchemasTopic]
	here.HasRegistry = hasTopic || r.manager.o.Broker.Config.Load().String("schema.registry.listen") != ""
	if r.manager.state().Follows(wire.SchemasTopic) { // it is read-only, so nothing else copies schemas into it
		return
	}
	ctx, cancel := context.WithTimeout(ctx, syncInterval)
	defer cancel()
	here.SchemaCopy = r.manager.o.SchemaCopy(ctx)
}

// sourceHasNoSchemas reports whether the source is Barnabas, and denies having the topic of schemas.
// A list of topics does not show that: ACLs can hide the topic, and a hosted registry has none.
func (r *runner) sourceHasNoSchemas(ctx context.Context, source Cluster) bool {
	_, named, err := r.describe(ctx, []string{wire.SchemasTopic})
	if err != nil || len(named) > 0 {
		return false
	}
	return r.link.FollowsCuts() || command.Call(ctx, source.Request, originsCommand, struct{}{}, &struct{}{}) == nil
}

// listUsers returns the users that have SCRAM credentials.
func listUsers(ctx context.Context, send command.Sender) (map[string]bool, error) {
	response, err := send(ctx, kmsg.NewPtrDescribeUserSCRAMCredentialsRequest())
	if err != nil {
		return nil, err
	}
	described := response.(*kmsg.DescribeUserSCRAMCredentialsResponse)
	users := map[string]bool{}
	for _, result := range described.Results {
		users[result.User] = true
	}
	return users, wire.Code(described.ErrorCode).Err()
}
