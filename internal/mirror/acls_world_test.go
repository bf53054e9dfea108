package mirror

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"testing"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has two clusters that consist only of ACLs and topic ids, with a real link between them.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// aclCluster serves the three requests for ACLs.
type aclCluster struct {
	acls []acl.Binding
	// rejects, if set, makes the creation or deletion of an ACL fail. changed is called after each that succeeds.
	rejects func(b acl.Binding, creating bool) bool
	changed func()
}

func (c *aclCluster) has(b acl.Binding) bool { return slices.Contains(c.acls, b) }

func (c *aclCluster) change(b acl.Binding, creating bool) (errorCode int16) {
	if c.rejects != nil && c.rejects(b, creating) {
		return int16(wire.UnknownServerError)
	}

	c.acls = slices.DeleteFunc(c.acls, func(other acl.Binding) bool { return other == b })
	if creating {
		c.acls = append(c.acls, b)
	}
	if c.changed != nil {
		c.changed()
	}
	return 0
}

func (c *aclCluster) Local(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	switch request := request.(type) {
	case *kmsg.CreateACLsRequest:
		response := &kmsg.CreateACLsResponse{}
		for _, a := range request.Creations {
			response.Results = append(response.Results, kmsg.CreateACLsResponseResult{ErrorCode: c.change(bindingOf(a), true)})
		}
		return response, nil

	case *kmsg.DeleteACLsRequest:
		response := &kmsg.DeleteACLsResponse{}
		for _, f := range request.Filters {
			b := bindingOf(kmsg.CreateACLsRequestCreation{ResourceType: f.ResourceType, ResourceName: *f.ResourceName,
				ResourcePatternType: f.ResourcePatternType, Principal: *f.Principal, Host: *f.Host,
				Operation: f.Operation, PermissionType: f.PermissionType})
			response.Results = append(response.Results, kmsg.DeleteACLsResponseResult{ErrorCode: c.change(b, false)})
		}
		return response, nil
	}

	response := &kmsg.DescribeACLsResponse{}
	for _, b := range c.acls {
		a := creationOf(b)
		response.Resources = append(response.Resources, kmsg.DescribeACLsResponseResource{
			ResourceType: a.ResourceType, ResourceName: a.ResourceName, ResourcePatternType: a.ResourcePatternType,
			ACLs: []kmsg.DescribeACLsResponseResourceACL{
				{Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.PermissionType}}})
	}
	return response, nil
}

// Package acl numbers its enumerations as the protocol does.
func bindingOf(a kmsg.CreateACLsRequestCreation) acl.Binding {
	return acl.Binding{
		Pattern: acl.Pattern{Resource: acl.ResourceType(a.ResourceType), Type: acl.PatternType(a.ResourcePatternType), Name: a.ResourceName},
		Entry:   acl.Entry{Principal: a.Principal, Host: a.Host, Operation: acl.Operation(a.Operation), Permission: acl.Permission(a.PermissionType)},
	}
}

func creationOf(b acl.Binding) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceType(b.Pattern.Resource), ResourcePatternType: kmsg.ACLResourcePatternType(b.Pattern.Type),
		ResourceName: b.Pattern.Name, Principal: b.Entry.Principal, Host: b.Entry.Host,
		Operation: kmsg.ACLOperation(b.Entry.Operation), PermissionType: kmsg.ACLPermissionType(b.Entry.Permission),
	}
}

// aclSource is the source of the link. Its other methods are never called.
type aclSource struct {
	Cluster
	aclCluster
	topics map[string]SourceTopic
	// beforeACLs, if set, is called before the ACLs are read.
	beforeACLs func()
	// topicsFail makes the requests for topics fail.
	topicsFail bool
}

func (s *aclSource) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	if s.beforeACLs != nil {
		s.beforeACLs()
	}
	return s.Local(ctx, request)
}

func (s *aclSource) Topics(_ context.Context, names []string) (string, map[string]SourceTopic, error) {
	if s.topicsFail {
		return "", nil, errors.New("the source does not respond")
	}
	found := maps.Clone(s.topics)
	maps.DeleteFunc(found, func(name string, _ SourceTopic) bool { return names != nil && !slices.Contains(names, name) })
	return "source", found, nil
}

// aclWorld is a link with --acls and its two clusters, which have the same allow.everyone.if.no.acl.found.
type aclWorld struct {
	t             *testing.T
	allowEveryone bool
	source        aclSource
	here          aclCluster
	runner        *runner
	copies        map[string]wire.UUID // the id of each copy's original
	lastID        byte
}

func newACLWorld(t *testing.T, allowEveryone bool) *aclWorld {
	log := slog.New(slog.DiscardHandler)
	server, err := keeper.Open(keeper.Options{Logger: log})
	must(t, err)
	t.Cleanup(func() { server.Close() })
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return server.Dial(ctx) }
	zk, err := zookeeper.New(zookeeper.Options{Connect: "embedded", Dial: dial, Logger: log})
	must(t, err)
	must(t, zk.Start(t.Context()))
	t.Cleanup(zk.Close)
	must(t, zk.EnsurePaths(t.Context(), znode.Topics))

	w := &aclWorld{t: t, allowEveryone: allowEveryone, copies: map[string]wire.UUID{}}
	w.source.topics = map[string]SourceTopic{}
	settings, err := config.NewBroker(map[string]string{"allow.everyone.if.no.acl.found": strconv.FormatBool(allowEveryone)})
	must(t, err)
	s, err := Open(t.Context(), zk, log)
	must(t, err)
	s.o.Broker = &Broker{Config: config.NewDynamic(settings), Metadata: metadata.New(), ZooKeeper: dynconfig.NewStore(zk), Handlers: &w.here}

	link := state.LinkNode{Name: "l", ID: "l", Kind: KafkaKind, Topics: ".*", ACLs: true, Cluster: "source"}
	w.runner = &runner{manager: s.Manager, link: link, log: log, source: func() (Source, error) { return &w.source, nil }}
	w.runner.hidden = map[string]state.TopicID{}
	w.update(func(next *state.Tree) { next.Links[link.Name] = link })
	return w
}

func (w *aclWorld) update(change func(*state.Tree)) {
	must(w.t, w.runner.manager.store.update(w.t.Context(), func(next *state.Tree) error {
		change(next)
		return nil
	}))
}

func (w *aclWorld) newID() wire.UUID {
	w.lastID++
	return wire.UUID{w.lastID}
}

func (w *aclWorld) createOriginal(name string) { w.source.topics[name] = SourceTopic{ID: w.newID()} }

func (w *aclWorld) createCopy(name string) {
	id := w.newID()
	w.copies[name] = w.source.topics[name].ID
	w.update(func(next *state.Tree) {
		next.Topics[name] = state.TopicNode{ID: state.TopicID(id), Link: "l", LinkID: w.runner.link.ID, State: Mirroring, Created: 1,
			Cluster: "source", SourceID: state.TopicID(w.copies[name])}
	})
	w.runner.manager.o.Broker.Metadata.Update(&kmsg.UpdateMetadataRequest{Version: 7, TopicStates: []kmsg.UpdateMetadataRequestTopicState{
		{Topic: name, TopicID: id, PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{Leader: 1}}}}})
}

// deleteCopy leaves the topic's znode if its link still runs.
func (w *aclWorld) deleteCopy(name string) {
	cache := w.runner.manager.o.Broker.Metadata
	if topic := cache.Topic(name); topic != nil {
		cache.Drop(topic)
	}
	delete(w.copies, name)
	must(w.t, w.runner.manager.forgetDeleted(w.t.Context()))
}

// promote makes a copy writable, if it follows.
func (w *aclWorld) promote(name string) {
	if w.follows(name) {
		w.update(func(next *state.Tree) { next.Topics[name] = next.Topics[name].Finish() })
	}
}

// failOverAndFollow replaces the link with one that inherits its Allows, and takes over the copies that have their originals.
func (w *aclWorld) failOverAndFollow() {
	s := w.runner.manager
	here, err := listACLs(w.t.Context(), w.here.Local)
	must(w.t, err)
	link := s.state().Links["l"]
	link.ID += "+"
	link.Reversed = true
	link.CopiedACLs = here.Allows(link.CopiedACLs)
	w.runner.link = link

	w.update(func(next *state.Tree) {
		next.Links["l"] = link
		for name := range w.copies {
			t := next.Topics[name].Finish()
			if w.hasOriginal(name) {
				t = state.TopicNode{ID: t.ID, Link: "l", LinkID: link.ID, State: Mirroring, Origin: t.Origin}
			}
			next.Topics[name] = t
		}
	})
	must(w.t, s.forgetDeleted(w.t.Context()))
}

// isWritable also holds for a promoted topic that was deleted, which the link does not copy again.
func (w *aclWorld) isWritable(name string) bool {
	return w.runner.manager.state().Topics[name].State == Finished
}

func (w *aclWorld) follows(name string) bool {
	_, copied := w.copies[name]
	return copied && !w.isWritable(name)
}

func (w *aclWorld) hasOriginal(name string) bool { return w.source.topics[name].ID == w.copies[name] }

// aclUsers are all users. No ACL names the last.
var aclUsers = []string{"User:ann", "User:bob", "User:stranger"}

func readers(acls []acl.Binding, allowEveryone bool, topic string) []string {
	return permitted(acls, allowEveryone, topic, acl.Read)
}

// permitted asks the broker's authorizer who may do something with a topic.
func permitted(acls []acl.Binding, allowEveryone bool, topic string, operation acl.Operation) (users []string) {
	lists := map[acl.Pattern]acl.List{}
	for _, b := range acls {
		lists[b.Pattern] = acl.List{Entries: append(lists[b.Pattern].Entries, b.Entry)}
	}
	policy := acl.NewPolicy(nil, allowEveryone).With(lists)

	for _, user := range aclUsers {
		if policy.Permitted(acl.Subject{Principal: user, Host: "127.0.0.1"}, acl.Topic, topic).Has(operation) {
			users = append(users, user)
		}
	}
	return users
}
