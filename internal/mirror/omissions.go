package mirror

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// accessInterval is how often the ACLs and users of both clusters are compared.
const accessInterval = 15 * time.Second

// noteOmissions makes the list.
func (r *runner) noteOmissions(ctx context.Context, source Source, topics map[string]SourceTopic, f *findings) {
	cluster, live := source.(Cluster)
	if !live {
		return
	}
	mirrored := len(r.s.state().TopicsOf(r.link.ID, Mirroring))
	if time.Since(f.access.at) >= accessInterval || f.access.topics != mirrored {
		f.access = accessOmissions{
			list:   slices.Concat(r.omittedACLs(ctx, cluster), r.s.omittedUsers(ctx, cluster)),
			at:     time.Now(),
			topics: mirrored,
		}
		if _, listed := topics[wire.SchemasTopic]; !listed && r.s.hasRegistry() {
			f.access.noSchemas = r.sourceHasNoSchemas(ctx, cluster)
		}
	}
	f.omissions = state.SortOmissions(slices.Concat(r.omittedTopics(topics, f), omittedGroups(f, r.s.state(), r.link.ID),
		r.omittedSchemas(ctx, topics, f), f.access.list))
}

// storeOmissions stores the list for a failover at which the source cannot be asked.
func (r *runner) storeOmissions(ctx context.Context, f *findings) error {
	stored := state.Abridge(f.omissions)
	if slices.Equal(stored, r.s.state().Links[r.link.Name].Omissions) {
		return nil
	}
	return r.s.store.update(ctx, func(next *state.Tree) error {
		link, err := r.current(next)
		link.Omissions = stored
		next.Links[r.link.Name] = link
		return err
	})
}

// accessOmissions is the last comparison of ACLs and users.
type accessOmissions struct {
	list      []state.Omission
	at        time.Time
	topics    int  // the link's at that time; another topic may bring ACLs
	noSchemas bool // the source has none, and hides none
}

// copiedBySomeLink reports whether the topic here is a copy of the source's, even a finished one.
func (r *runner) copiedBySomeLink(name string) bool {
	t := r.s.state().Topics[name]
	return t.Cluster == r.link.Cluster && r.s.partitionCount(name, t) > 0
}

func (r *runner) omittedTopics(topics map[string]SourceTopic, f *findings) (list []state.Omission) {
	add := func(name, reason string) {
		list = append(list, state.Omission{Kind: state.OmittedTopic, Name: name, Reason: reason})
	}
	for _, name := range f.deleted {
		add(name, "the source has deleted it; the copy stays, and nothing waits for it")
	}
	for name := range topics {
		_, awaited := f.awaited[name]
		_, mirrored := f.topics[name]
		switch {
		case f.skipped[name] != "":
			add(name, f.skipped[name])
		case mirrored && !awaited:
			add(name, "the link's pattern no longer matches it; it is still copied, but nothing waits for it")
		case r.link.Excludes(name), r.copiedBySomeLink(name):
		case awaited:
			add(name, "it could not be created here yet")
		case name != wire.SchemasTopic: // that has an entry of its own
			add(name, "the link's pattern does not match it")
		}
	}
	return list
}

// omittedGroups lists the groups that have no offset in a topic of the link.
func omittedGroups(f *findings, current *state.Tree, linkID string) (list []state.Omission) {
	linked := func(o Offset) bool {
		_, planned := f.topics[o.Topic] // if it cannot be created, it is listed itself
		return planned || current.Topics[o.Topic].LinkID == linkID
	}
	for _, g := range f.groups {
		if len(g.Offsets) > 0 && !slices.ContainsFunc(g.Offsets, linked) {
			list = append(list, state.Omission{Kind: state.OmittedGroup, Name: g.Name, Reason: state.OnlyOtherTopics})
		}
	}
	visible := slices.ContainsFunc(f.groups, func(g Group) bool { return len(g.Offsets) > 0 })
	switch {
	case !f.allGroups:
		list = append(list, state.UnreadGroups)
		if f.offsets.queue.Latest.HasShareGroups() { // a cut does not make up for these
			list = append(list, state.Omission{Kind: state.OmittedGroup, Reason: "share groups may have older offsets, since not all groups could be read"})
		}
	case !visible:
		list = append(list, state.Omission{Kind: state.OmittedGroup, Reason: state.NoGroupsSeen})
	}
	return list
}

// SchemaCopy is how far `schemas copy` has come in this cluster.
type SchemaCopy struct {
	Begun bool
	Open  bool // it awaits its cutover
}

func (r *runner) omittedSchemas(ctx context.Context, topics map[string]SourceTopic, f *findings) []state.Omission {
	const reason = "they are not copied, so a schema id in a record may name another schema here. Copy them with " +
		"`barnabas schemas copy --from SOURCE_REGISTRY_URL --bootstrap-server HOST:PORT`"
	_, atSource := topics[wire.SchemasTopic]
	if r.copiedBySomeLink(wire.SchemasTopic) && f.skipped[wire.SchemasTopic] != existsHere {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, syncInterval)
	defer cancel()
	switch copied := r.s.o.SchemaCopy(ctx); {
	case copied.Open:
		return []state.Omission{{Kind: state.OmittedSchemas, Reason: "those that were registered after the last `barnabas schemas copy`. " +
			"Run it once more with --cutover when the clients move"}}
	case copied.Begun:
		return nil
	case atSource:
		return []state.Omission{{Kind: state.OmittedSchemas, Reason: reason}}
	case r.s.hasRegistry() && !f.access.noSchemas:
		return []state.Omission{{Kind: state.OmittedSchemas, Reason: "if the records use a schema registry, " + reason}}
	}
	return nil
}

func (s *Service) hasRegistry() bool {
	b := s.o.Broker
	return b.Config.Load().String("schema.registry.listen") != "" || b.Metadata.Topic(wire.SchemasTopic) != nil
}

// sourceHasNoSchemas reports whether the source is Barnabas, and denies having the topic of schemas.
// A list of topics does not show that: ACLs can hide the topic, and a hosted registry has none.
func (r *runner) sourceHasNoSchemas(ctx context.Context, source Cluster) bool {
	_, named, err := r.describe(ctx, []string{wire.SchemasTopic})
	if err != nil || len(named) > 0 {
		return false
	}
	return r.link.Consistent || command.Call(ctx, source.Request, originsCommand, struct{}{}, &struct{}{}) == nil
}

func (r *runner) omittedACLs(ctx context.Context, source Cluster) (list []state.Omission) {
	there, err := listACLs(ctx, source.Request)
	if errors.Is(err, wire.SecurityDisabled) {
		return nil
	}
	var here map[uint64]plan.ACL
	if err == nil && r.s.o.Broker.Authorizer != nil {
		here, err = listACLs(ctx, r.s.o.Broker.Local)
	}
	if err != nil {
		return []state.Omission{{Kind: state.OmittedACL, Reason: unknownAccess(err)}}
	}
	mirrored := r.s.state().TopicsOf(r.link.ID, Mirroring)
	for hash, b := range there {
		if _, exists := here[hash]; exists {
			continue
		}
		reason := "the link copies only ACLs of topics, groups and transactional ids"
		switch {
		case !r.link.ACLs:
			reason = "the link was created without --acls"
		case plan.InScope(b, mirrored):
			reason = "it has not been copied yet"
		case b.ResourceType == kmsg.ACLResourceTypeTopic:
			reason = "it covers no mirrored topic"
		}
		list = append(list, state.Omission{Kind: state.OmittedACL, Name: plan.DescribeACL(b), Reason: reason})
	}
	return list
}

func unknownAccess(err error) string {
	reason := "they could not be compared, so any may be missing here: " + err.Error()
	if errors.Is(err, wire.ClusterAuthorizationFailed) {
		reason += "; the link's user needs Describe on the source cluster"
	}
	return reason
}

func (s *Service) omittedUsers(ctx context.Context, source Cluster) (list []state.Omission) {
	there, err := listUsers(ctx, source.Request)
	var here map[string]bool
	if err == nil && len(there) > 0 {
		here, err = listUsers(ctx, s.o.Broker.Local)
	}
	if err != nil {
		return []state.Omission{{Kind: state.OmittedUser, Reason: unknownAccess(err)}}
	}
	for _, name := range slices.Sorted(maps.Keys(there)) {
		if !here[name] {
			list = append(list, state.Omission{Kind: state.OmittedUser, Name: name,
				Reason: "no API exports a SCRAM password, so it cannot log in until it is created here"})
		}
	}
	return list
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
	return users, ResponseError(described.ErrorCode, nil)
}
