package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file rejects a command that would begin to copy topics without the ACLs that guard them, or
// without the schemas that their records name (invariant 19).

// addition is what one command adds to the topics that a link copies.
type addition struct {
	link    state.LinkNode // with the command's pattern
	request Request
	source  Cluster
	topics  map[string]SourceTopic // all that the source lists
	// earlier is the pattern by which the link has copied from this source, or empty. What it matches was
	// admitted then, so an existing link goes on through drills and updates.
	earlier string
	copies  map[string]state.TopicNode // of all links; a pattern need not match those that the link has made
}

// admit returns an error if the topics that a command adds to a link would be unsafe here. It changes nothing.
func (m *Manager) admit(ctx context.Context, link state.LinkNode, request Request, source Source, topics map[string]SourceTopic) error {
	cluster, live := source.(Cluster)
	if !live {
		return nil
	}

	a := addition{link: link, request: request, source: cluster, topics: topics, copies: m.state().Topics}
	if old := m.state().Links[link.Name]; old.Kind == KafkaKind && old.Cluster == link.Cluster {
		a.earlier = old.Topics
	}
	if a.earlier == link.Topics {
		return nil
	}
	return errors.Join(m.checkReaders(ctx, a), m.checkSchemas(ctx, a))
}

// among returns those of the source's topics, and of some other names, that the command adds. They are sorted.
// A new link that matches none will copy topics that are created later, and its pattern stands for their names.
func (a addition) among(others []string) []string {
	matches, _ := state.Matcher(a.link.Topics) // it was validated
	matched, err := state.Matcher(a.earlier)
	isNew := a.earlier == "" || err != nil

	names := slices.DeleteFunc(slices.AppendSeq(others, maps.Keys(a.topics)), func(name string) bool {
		hasCopied := a.copies[name].Link == a.link.Name && a.copies[name].Cluster == a.link.Cluster
		return a.link.Excludes(name) || !matches(name) || (!isNew && (matched(name) || hasCopied))
	})
	if len(names) == 0 && isNew {
		return []string{a.link.Topics}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// checkReaders rejects a link that copies no ACLs, if somebody could read a copy whom the source's ACLs may keep out.
func (m *Manager) checkReaders(ctx context.Context, a addition) error {
	if a.link.ACLs || a.request.WithoutACLs {
		return nil
	}

	there, unread := listACLs(ctx, a.source.Request)
	hasNone := errors.Is(unread, wire.SecurityDisabled) || errors.Is(unread, ErrNotServed)
	if hasNone || (unread == nil && len(there) == 0) {
		return nil
	}

	hasAuthorizer := m.o.Broker.Authorizer != nil
	here := plan.Access{Open: !hasAuthorizer || m.allowsEveryone()}
	if hasAuthorizer {
		var err error
		if here.ACLs, err = listACLs(ctx, m.o.Broker.Local); err != nil {
			return fmt.Errorf("cannot read this cluster's ACLs: %w", err)
		}
	}
	principal, topic, found := plan.ExtraReader(there, here, a.among(slices.Concat(there.TopicNames(), here.ACLs.TopicNames())))
	if !found {
		return nil
	}

	if principal == plan.Anyone {
		principal = "anyone"
	}
	doubt, remedy := "which the source's ACLs do not allow", "add --acls to copy the source's ACLs"
	if unread != nil {
		doubt = fmt.Sprintf("and the source does not show its ACLs (%v)", unread)
		remedy = "give the link's user Describe on the source cluster and add --acls"
	}
	if !hasAuthorizer {
		remedy = "set authorizer.class.name here, then " + remedy
	}
	return fmt.Errorf("the command changed nothing: %s could read the copy of %s here, %s; %s, or add --without-acls to accept that",
		principal, topic, doubt, remedy)
}

// checkSchemas rejects a link between two clusters with registries, unless the schemas come along or are being copied.
// A copy that was cut over does not count, because each registry has given out ids of its own since.
func (m *Manager) checkSchemas(ctx context.Context, a addition) error {
	hasTopic := m.o.Broker.Metadata.Topic(wire.SchemasTopic) != nil
	hasRegistry := hasTopic || m.o.Broker.Config.Load().String("schema.registry.listen") != ""
	added := omit(a.among(nil), func(name string) bool { return name == wire.SchemasTopic })
	if a.request.WithoutSchemas || !hasRegistry || len(added) == 0 {
		return nil
	}

	from, listed := a.topics[wire.SchemasTopic]
	hidden := false
	if !listed {
		serves, err := servesRegistry(ctx, a.source)
		if err != nil || !serves {
			return err
		}
		// The registry has no topic until its first schema, and a list also lacks one that ACLs hide.
		_, named, err := a.source.Topics(ctx, []string{wire.SchemasTopic})
		if err != nil {
			return fmt.Errorf("cannot ask the source for %s: %w", wire.SchemasTopic, err)
		}
		hidden = errors.Is(named[wire.SchemasTopic].Err, wire.TopicAuthorizationFailed)
	}

	matches, _ := state.Matcher(a.link.Topics) // it was validated
	comesAlong := matches(wire.SchemasTopic) && !hidden && (!hasTopic || m.takesSchemasBack(ctx, a, from))
	if comesAlong || m.mirrorsSchemasOf(a.link.Cluster) || m.o.SchemaCopy(ctx).Open {
		return nil
	}

	remedy := "first run `barnabas schemas copy --from SOURCE_REGISTRY_URL --bootstrap-server HOST:PORT` without --cutover"
	if hidden && !hasTopic {
		remedy = "let the link's user read " + wire.SchemasTopic + " and have --topics match it"
	} else if !hasTopic {
		remedy = "add " + wire.SchemasTopic + " to --topics"
	}
	return fmt.Errorf("the command changed nothing: both clusters have a schema registry, so a schema id in a record of %s "+
		"could name another schema here; %s, or add --without-schemas if the records use no schemas", added[0], remedy)
}

// mirrorsSchemasOf reports whether the topic of schemas here follows that cluster's, or is about to. A copy that
// has become writable does not count, because each registry has given out ids of its own since.
func (m *Manager) mirrorsSchemasOf(cluster string) bool {
	current := m.state()
	if m.o.Broker.Metadata.Topic(wire.SchemasTopic) != nil {
		return m.hasSchemasFrom(cluster) && current.Follows(wire.SchemasTopic)
	}

	for _, link := range current.Links {
		matches, err := state.Matcher(link.Topics)
		if err == nil && link.Kind == KafkaKind && link.Cluster == cluster && !link.Finished && matches(wire.SchemasTopic) {
			return true
		}
	}
	return false
}

// hasSchemasFrom reports whether a link has filled the topic of schemas here from that cluster's.
func (m *Manager) hasSchemasFrom(cluster string) bool {
	t := m.state().Topics[wire.SchemasTopic]
	return t.Cluster == cluster && m.partitionCount(wire.SchemasTopic, t) > 0
}

// takesSchemasBack reports whether a follow takes over the topic of schemas, which one cluster has copied from the other.
func (m *Manager) takesSchemasBack(ctx context.Context, a addition, from SourceTopic) bool {
	if !a.request.Reverse {
		return false
	}
	if m.hasSchemasFrom(a.link.Cluster) {
		return true
	}

	var origins map[string]topicOrigin
	if command.Call(ctx, a.source.Request, originsCommand, struct{}{}, &origins) != nil {
		return false
	}
	return m.isOriginOf(wire.SchemasTopic, from, origins[wire.SchemasTopic])
}

// servesRegistry reports whether a broker of the source says that it has a schema registry. Kafka never does.
func servesRegistry(ctx context.Context, source Cluster) (serves bool, err error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.UnknownTags.Set(wire.RegistryTag, nil)
	response, err := source.Request(ctx, request)
	if errors.Is(err, command.ErrUnsupported) {
		return false, nil
	} else if err != nil {
		return false, fmt.Errorf("cannot ask the source for its schema registry: %w", err)
	}

	response.(*kmsg.DescribeClusterResponse).UnknownTags.Each(func(tag uint32, _ []byte) {
		serves = serves || tag == wire.RegistryTag
	})
	return serves, nil
}

// admitPattern is admit for a command that has no other reason to contact the source.
func (m *Manager) admitPattern(ctx context.Context, link state.LinkNode, request Request) error {
	if (link.ACLs || request.WithoutACLs) && request.WithoutSchemas {
		return nil
	}
	source, err := m.openSource(link)
	if err != nil {
		return err
	}
	defer source.Close()
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()

	cluster, topics, err := source.Topics(ctx, nil)
	if err != nil {
		return fmt.Errorf("broker %d %w %s, and so cannot check the pattern's topics; --without-acls and --without-schemas "+
			"together skip that: %w", m.o.Broker.ID, errUnreadable, link.Source, err)
	}
	link.Cluster = cluster
	return m.admit(ctx, link, request, source, topics)
}

// preview serves PreviewCommand: it returns the error that a create, follow or update would get from admit, or for
// its credentials.
func (m *Manager) preview(ctx context.Context, request Request) ([]LinkStatus, error) {
	if err := m.ready(ctx); err != nil {
		return nil, err
	}

	asked := request.Link
	link, exists := m.state().Links[asked.Name]
	if exists && link.Kind != KafkaKind {
		return nil, nil
	}
	if request.Secrets != nil || cmp.Or(asked.Source, link.Source) != link.Source { // stored credentials go to no other address
		if err := m.replaceSecrets(&link, link, request.Secrets); err != nil {
			return nil, err
		}
	}
	addsNoTopics := asked.Topics == "" && (asked.Source == "" || !request.Reverse)
	if exists && addsNoTopics {
		return nil, nil
	}
	link.Name, link.Kind = asked.Name, KafkaKind
	link.Source, link.Topics = cmp.Or(asked.Source, link.Source), cmp.Or(asked.Topics, link.Topics)
	link.ACLs = link.ACLs || asked.ACLs

	if err := m.validate(link.Link); err != nil {
		return nil, err
	}
	return nil, m.admitPattern(ctx, link, request)
}
