package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Omission is something that clients have at the source, and will not find here.
type Omission struct {
	Kind   OmissionKind `json:"kind"`
	Name   string       `json:"name,omitempty"` // empty if the reason concerns the whole kind
	Reason string       `json:"reason"`
}

// OmissionKind is what an Omission is about.
type OmissionKind string

// The kinds, in the order of the list.
const (
	OmittedTopic   OmissionKind = "topic"
	OmittedGroup   OmissionKind = "group"
	OmittedSchemas OmissionKind = "schemas"
	OmittedACL     OmissionKind = "ACL"
	OmittedUser    OmissionKind = "user"
)

var omissionKinds = []OmissionKind{OmittedTopic, OmittedGroup, OmittedSchemas, OmittedACL, OmittedUser}

func (o Omission) String() string {
	switch {
	case o.Name != "":
		return fmt.Sprintf("%s %s: %s", o.Kind, o.Name, o.Reason)
	case o.Kind == OmittedSchemas:
		return "schemas: " + o.Reason
	}
	return fmt.Sprintf("%ss: %s", o.Kind, o.Reason)
}

const (
	onlyOtherTopics = "it has offsets only in topics that the link does not mirror"
	noGroupsSeen    = "the link sees none with offsets. If the source has " +
		"some, the link's user needs Describe on them, or they will start without offsets here"
)

// UnreadGroups does not concern a failover to a cut, which has the offsets of all consumer groups itself.
var UnreadGroups = Omission{Kind: OmittedGroup, Reason: "the offsets of some could not be read at the source"}

// ConcernsOffsets reports whether groups of the link's topics may not have the source's offsets.
func (o Omission) ConcernsOffsets() bool {
	return o.Kind == OmittedGroup && o.Reason != onlyOtherTopics && o.Reason != noGroupsSeen
}

// sortOmissions orders a list by kind, reason and name, and removes duplicates.
func sortOmissions(list []Omission) []Omission {
	slices.SortFunc(list, compareOmissions)
	return slices.Compact(list)
}

func compareOmissions(a, b Omission) int {
	return cmp.Or(cmp.Compare(slices.Index(omissionKinds, a.Kind), slices.Index(omissionKinds, b.Kind)),
		cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.Name, b.Name))
}

// abridge shortens a sorted list to fit into a link's znode. It keeps the first entries of each reason.
func abridge(list []Omission) (short []Omission) {
	const (
		mostPerReason = 50
		mostBytes     = 128 << 10
	)
	size := 0
	dropped := map[OmissionKind]int{}
	seen := map[Omission]int{}
	for _, o := range list {
		reason := Omission{Kind: o.Kind, Reason: o.Reason}
		seen[reason]++
		if seen[reason] > mostPerReason || size+len(o.Name)+len(o.Reason) > mostBytes {
			dropped[o.Kind]++
			continue
		}
		size += len(o.Name) + len(o.Reason)
		short = append(short, o)
	}
	for _, kind := range omissionKinds {
		if dropped[kind] > 0 {
			short = append(short, Omission{Kind: kind, Reason: fmt.Sprintf("%d more are not recorded here", dropped[kind])})
		}
	}
	return short
}

// accessInterval is how often the ACLs and users of both clusters are compared.
const accessInterval = 15 * time.Second

// noteOmissions makes the list.
func (r *runner) noteOmissions(ctx context.Context, source Source, topics map[string]SourceTopic, f *findings) {
	cluster, live := source.(Cluster)
	if !live {
		return
	}
	mirrored := len(r.s.state().topicsOf(r.link.ID, Mirroring))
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
	f.omissions = sortOmissions(slices.Concat(r.omittedTopics(topics, f), omittedGroups(f, r.s.state(), r.link.ID),
		r.omittedSchemas(ctx, topics, f), f.access.list))
}

// storeOmissions stores the list for a failover at which the source cannot be asked.
func (r *runner) storeOmissions(ctx context.Context, f *findings) error {
	stored := abridge(f.omissions)
	if slices.Equal(stored, r.s.state().links[r.link.Name].Omissions) {
		return nil
	}
	return r.s.store.update(ctx, func(next *state) error {
		link, err := r.current(next)
		link.Omissions = stored
		next.links[r.link.Name] = link
		return err
	})
}

// accessOmissions is the last comparison of ACLs and users.
type accessOmissions struct {
	list      []Omission
	at        time.Time
	topics    int  // the link's at that time; another topic may bring ACLs
	noSchemas bool // the source has none, and hides none
}

// copiedBySomeLink reports whether the topic here is a copy of the source's, even a finished one.
func (r *runner) copiedBySomeLink(name string) bool {
	t := r.s.state().topics[name]
	return t.Cluster == r.link.Cluster && r.s.partitionCount(name, t) > 0
}

func (r *runner) omittedTopics(topics map[string]SourceTopic, f *findings) (list []Omission) {
	add := func(name, reason string) { list = append(list, Omission{OmittedTopic, name, reason}) }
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
		case r.link.excludes(name), r.copiedBySomeLink(name):
		case awaited:
			add(name, "it could not be created here yet")
		case name != wire.SchemasTopic: // that has an entry of its own
			add(name, "the link's pattern does not match it")
		}
	}
	return list
}

// omittedGroups lists the groups that have no offset in a topic of the link.
func omittedGroups(f *findings, current *state, linkID string) (list []Omission) {
	linked := func(o Offset) bool {
		_, planned := f.topics[o.Topic] // if it cannot be created, it is listed itself
		return planned || current.topics[o.Topic].LinkID == linkID
	}
	for _, g := range f.groups {
		if len(g.Offsets) > 0 && !slices.ContainsFunc(g.Offsets, linked) {
			list = append(list, Omission{OmittedGroup, g.Name, onlyOtherTopics})
		}
	}
	visible := slices.ContainsFunc(f.groups, func(g Group) bool { return len(g.Offsets) > 0 })
	switch {
	case !f.allGroups:
		list = append(list, UnreadGroups)
		if f.offsets.queue.latest.hasShareGroups() { // a cut does not make up for these
			list = append(list, Omission{Kind: OmittedGroup, Reason: "share groups may have older offsets, since not all groups could be read"})
		}
	case !visible:
		list = append(list, Omission{Kind: OmittedGroup, Reason: noGroupsSeen})
	}
	return list
}

// SchemaCopy is how far `schemas copy` has come in this cluster.
type SchemaCopy struct {
	Begun bool
	Open  bool // it awaits its cutover
}

func (r *runner) omittedSchemas(ctx context.Context, topics map[string]SourceTopic, f *findings) []Omission {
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
		return []Omission{{Kind: OmittedSchemas, Reason: "those that were registered after the last `barnabas schemas copy`. " +
			"Run it once more with --cutover when the clients move"}}
	case copied.Begun:
		return nil
	case atSource:
		return []Omission{{Kind: OmittedSchemas, Reason: reason}}
	case r.s.hasRegistry() && !f.access.noSchemas:
		return []Omission{{Kind: OmittedSchemas, Reason: "if the records use a schema registry, " + reason}}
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

func (r *runner) omittedACLs(ctx context.Context, source Cluster) (list []Omission) {
	there, err := listACLs(ctx, source.Request)
	if errors.Is(err, wire.SecurityDisabled) {
		return nil
	}
	var here map[uint64]binding
	if err == nil && r.s.o.Broker.Authorizer != nil {
		here, err = listACLs(ctx, r.s.o.Broker.Local)
	}
	if err != nil {
		return []Omission{{Kind: OmittedACL, Reason: unknownAccess(err)}}
	}
	mirrored := r.s.state().topicsOf(r.link.ID, Mirroring)
	for hash, b := range there {
		if _, exists := here[hash]; exists {
			continue
		}
		reason := "the link copies only ACLs of topics, groups and transactional ids"
		switch {
		case !r.link.ACLs:
			reason = "the link was created without --acls"
		case inScope(b, mirrored):
			reason = "it has not been copied yet"
		case b.ResourceType == kmsg.ACLResourceTypeTopic:
			reason = "it covers no mirrored topic"
		}
		list = append(list, Omission{OmittedACL, describeACL(b), reason})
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

func (s *Service) omittedUsers(ctx context.Context, source Cluster) (list []Omission) {
	there, err := listUsers(ctx, source.Request)
	var here map[string]bool
	if err == nil && len(there) > 0 {
		here, err = listUsers(ctx, s.o.Broker.Local)
	}
	if err != nil {
		return []Omission{{Kind: OmittedUser, Reason: unknownAccess(err)}}
	}
	for _, name := range slices.Sorted(maps.Keys(there)) {
		if !here[name] {
			list = append(list, Omission{OmittedUser, name,
				"no API exports a SCRAM password, so it cannot log in until it is created here"})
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
