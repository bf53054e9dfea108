package declare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/declare/spec"
	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Sections are the parts of an export, under their keys in the file.
var Sections = []string{"cluster", "teams", "topics", "groups", "users", "acls", "quotas", "schemas"}

// Export describes sections of a cluster without its secrets. Applying the result changes nothing,
// and gives an empty cluster the same export.
// If a section cannot be read it fails, so that a part is never taken for the whole.
func Export(ctx context.Context, c Cluster, sections []string) (*spec.Spec, error) {
	exporters := map[string]func(context.Context, *spec.Spec) error{
		"cluster": c.exportDefaults, "teams": c.exportTeams, "topics": c.exportTopics, "groups": c.exportGroups, "users": c.exportUsers,
		"acls": c.exportACLs, "quotas": c.exportQuotas, "schemas": c.exportSchemas,
	}
	s := &spec.Spec{Defaults: spec.Config{}}
	for _, section := range Sections {
		if !slices.Contains(sections, section) {
			continue
		}
		if err := exporters[section](ctx, s); err != nil {
			return nil, fmt.Errorf("exporting %s: %w", section, err)
		}
	}

	if ofTeams, _ := splitTeamKeys(s.Defaults); len(ofTeams) > 0 && !slices.Contains(sections, "acls") {
		s.Notef("the members of the teams are among the acls, which are left out; apply --prune would end their roles")
	}
	return s, nil
}

func configOf(values map[string]string) spec.Config {
	settings := spec.Config{}
	for key, value := range values {
		if !spec.IsThrottle(key) {
			settings[key] = spec.Setting{Value: value}
		}
	}
	return settings
}

func (c Cluster) exportDefaults(ctx context.Context, s *spec.Spec) error {
	values, err := c.defaults(ctx)
	_, others := splitTeamKeys(values)
	addDefaults(s, others)
	return err
}

// exportTeams leaves the members under the ACLs, since brokers do not know why a principal has its rights.
func (c Cluster) exportTeams(ctx context.Context, s *spec.Spec) error {
	values, err := c.defaults(ctx)
	ofTeams, _ := splitTeamKeys(values)
	addDefaults(s, ofTeams)
	return err
}

func addDefaults(s *spec.Spec, values map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(configOf(values))) {
		value := spec.Normalize(key, values[key]) // brokers describe these as they were typed
		if config.IsSafeToShow(key, value) {
			s.Defaults[key] = spec.Setting{Value: value}
		} else {
			s.Notef("the cluster's %s is left out, because it may hold a secret", key)
		}
	}
}

func (c Cluster) exportTopics(ctx context.Context, s *spec.Spec) error {
	topics, err := c.topicsAfterMoves(ctx, nil)
	// The principal may not describe the cluster, or a hosted service hides its reassignments.
	onlyTopics := isDenied(err) || operation.LacksAPI(err)
	if onlyTopics {
		var metadata *kmsg.MetadataResponse
		metadata, err = c.metadata(ctx, nil)
		if err == nil {
			topics = topicsOf(metadata, nil)
		}
	}
	if err != nil {
		return err
	}

	maps.DeleteFunc(topics, func(name string, _ *topicState) bool { return spec.IsInternal(name) })
	if err := c.readTopicConfigs(ctx, topics); err != nil {
		return err
	}

	current := &state{topics: topics}
	if !onlyTopics && slices.ContainsFunc(slices.Collect(maps.Values(topics)), (*topicState).keepsEverything) {
		if err := c.readRestorePaused(ctx, current); err != nil {
			return err
		}
	}
	if current.restorePaused {
		s.Notes = append(s.Notes, "a restore has paused retention, so its topics are exported as keeping everything")
	}

	for _, name := range slices.Sorted(maps.Keys(topics)) {
		t := topics[name]
		topic := spec.Topic{Name: name, Partitions: t.partitions, Config: configOf(t.own)}
		switch {
		case onlyTopics && t.underReplicated:
			s.Notef("topic %s has no replicationFactor, because it may be moving", name)
		case t.hasFactor(t.most):
			topic.Factor = t.most
		default:
			topic.Factor = t.most
			topic.ReplicaCounts = t.counts
			s.Notef("topic %s has replicaCounts in place of a replicationFactor, because its partitions differ", name)
		}
		s.Topics = append(s.Topics, topic)
	}
	return nil
}

func (c Cluster) exportGroups(ctx context.Context, s *spec.Spec) error {
	// Brokers before Kafka 4.1 cannot list the groups that have configs.
	request := kmsg.NewPtrListConfigResourcesRequest()
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, c.Kafka)
	canList := func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == request.Key() && k.MaxVersion >= 1 }
	if err != nil || !slices.ContainsFunc(versions.ApiKeys, canList) {
		return err
	}

	request.ResourceTypes = []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}
	response, err := request.RequestWith(ctx, c.Kafka)
	if operation.LacksAPI(err) { // another broker has got this request, as during a migration
		s.Notef("the configs of groups are left out, because some brokers cannot list them")
		return nil
	}
	if err == nil {
		err = operation.ResponseError(response.ErrorCode, nil)
	}
	if err != nil {
		return err
	}

	var names []string
	for _, resource := range response.ConfigResources {
		names = append(names, resource.Name)
	}
	groups, err := c.groups(ctx, names)
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if len(groups[name]) > 0 {
			s.Groups = append(s.Groups, spec.Group{Name: name, Config: configOf(groups[name])})
		}
	}
	return err
}

func (c Cluster) exportUsers(ctx context.Context, s *spec.Spec) error {
	users, err := c.credentials(ctx)
	for _, name := range slices.Sorted(maps.Keys(users)) {
		if len(users[name]) > 0 {
			s.Users = append(s.Users, spec.User{Name: name, Mechanisms: slices.Sorted(maps.Keys(users[name]))})
		}
	}
	return err
}

func (c Cluster) exportACLs(ctx context.Context, s *spec.Spec) error {
	bindings, err := c.acls(ctx)
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil
	}
	for _, binding := range sortedBindings(bindings) {
		if binding.Declarable() {
			s.ACLs = append(s.ACLs, spec.ACL{Binding: binding})
		} else {
			s.Notef("the ACL %q is left out, because a part of it is empty or invalid", binding)
		}
	}
	return err
}

func (c Cluster) exportQuotas(ctx context.Context, s *spec.Spec) error {
	quotas, err := c.quotas(ctx)
	byName := func(a, b spec.Entity) int { return cmp.Compare(a.String(), b.String()) }
	for _, entity := range slices.SortedFunc(maps.Keys(quotas), byName) {
		if strings.Contains(entity.String(), emptyName) {
			s.Notef("a quota for an empty user name or client id is left out")
			continue
		}
		s.Quotas = append(s.Quotas, spec.Quota{Entity: entity, Limits: configOf(quotas[entity])})
	}
	return err
}
