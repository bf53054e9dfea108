package api

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/security/acl"
	"barnabas/internal/service/clients"
	"barnabas/internal/service/teams"
)

// This file decides who is a team's insider, and tells an insider about its team and its topics.

// isInsiderOfPrefix needs no list of members. Only an ACL on the whole prefix covers the name that is the prefix
// itself, and an outside consumer has Describe on single topics, and on no group of the team.
func isInsiderOfPrefix(caller command.Caller, prefix string) bool {
	return caller.MayDescribe(command.Topic, prefix) && caller.MayDescribe(command.Group, prefix)
}

func isInsiderOfName(caller command.Caller, c *config.Broker, name string) bool {
	team := c.TeamOf(name)
	return team != nil && slices.ContainsFunc(team.Prefixes, func(prefix string) bool {
		isOfName := strings.HasPrefix(name, prefix) || strings.HasPrefix(name, config.DeadLetterPrefix+prefix)
		return isOfName && isInsiderOfPrefix(caller, prefix)
	})
}

// isInsiderOfTeam takes every prefix, because a team's figures cover them all.
func isInsiderOfTeam(caller command.Caller, team *config.Team) bool {
	isOutside := func(prefix string) bool { return !isInsiderOfPrefix(caller, prefix) }
	return len(team.Prefixes) > 0 && !slices.ContainsFunc(team.Prefixes, isOutside)
}

// mayDescribeTeam is true for the team's insiders, and for whoever may describe the cluster.
func mayDescribeTeam(caller command.Caller, c *config.Broker, name string) bool {
	return caller.MayDescribe(command.Cluster, "") ||
		slices.ContainsFunc(c.Teams(), func(team *config.Team) bool { return team.Name == name && isInsiderOfTeam(caller, team) })
}

func isInsiderOfAny(caller command.Caller, c *config.Broker) bool {
	return slices.ContainsFunc(c.Teams(), func(team *config.Team) bool {
		return slices.ContainsFunc(team.Prefixes, func(prefix string) bool { return isInsiderOfPrefix(caller, prefix) })
	})
}

func (b *Broker) serveTeams(ctx context.Context, caller command.Caller, in adminreq.TeamsRequest) ([]adminreq.Team, error) {
	const unknown = adminreq.Unknown
	c := b.Config.Load()
	seesAll := caller.MayDescribe(command.Cluster, "")

	list, visible := []adminreq.Team{}, map[string]bool{}
	for _, t := range c.Teams() {
		if seesAll || isInsiderOfTeam(caller, t) {
			visible[t.Name] = true
			list = append(list, adminreq.Team{
				Name: t.Name, Prefixes: append([]string{}, t.Prefixes...), Contact: t.Contact,
				MaxPartitions: t.MaxTotalPartitions, MaxBytes: t.MaxTotalBytes, Quotas: b.teamQuotas(caller, t),
				MinReplicas: t.MinReplicas, MaxTopicPartitions: t.MaxPartitions, MaxRetentionMs: t.MaxRetentionMs,
				Partitions: unknown, ReservedBytes: unknown, UnboundedTopics: unknown, StoredBytes: unknown, BytesIn: unknown, BytesOut: unknown,
			})
		}
	}

	// Anyone may send the command, and must cause no work unless there is a team to show.
	if in.Usage && len(list) > 0 {
		b.addUsage(c, list)
	}
	if in.Totals && len(list) > 0 {
		totals, err := b.Teams.Totals(ctx, func(t *config.Team) bool { return visible[t.Name] })
		if err != nil && !seesAll {
			err = errors.New("the broker cannot read the topics' metadata") // the cause may name any topic
		}
		if err != nil {
			return nil, err
		}
		for i, t := range list {
			held := totals[t.Name]
			list[i].Partitions, list[i].ReservedBytes, list[i].UnboundedTopics = held.Partitions, held.ReservedBytes, held.UnboundedTopics
		}
	}
	return list, nil
}

// teamQuotas returns the quotas of a team's applications. Brokers know no members, so those are the users whom an
// ACL lets write to a whole prefix. One who is no insider is left out, since the team must not learn of it.
func (b *Broker) teamQuotas(caller command.Caller, team *config.Team) map[string]map[string]float64 {
	maySee := isInsiderOfTeam(caller, team) || caller.MayDescribeConfigs(command.Cluster, "")
	if !maySee || b.Authorizer == nil {
		return nil
	}

	quotas := map[string]map[string]float64{}
	for _, prefix := range team.Prefixes {
		for _, e := range b.Authorizer.Policy().List(acl.Pattern{Resource: acl.Topic, Type: acl.Prefixed, Name: prefix}).Entries {
			user, isUser := strings.CutPrefix(e.Principal, "User:")
			writes := e.Permission == acl.Allow && (e.Operation == acl.Write || e.Operation == acl.All)
			if !isUser || !writes || !isInsiderOfPrefix(caller.Other(e.Principal, e.Host, nil), prefix) {
				continue
			}
			if rates := b.Quotas.Rates(user); len(rates) > 0 {
				quotas[e.Principal] = rates
			}
		}
	}
	return quotas
}

// addUsage gives each team this broker's share. The rates are the sums of what clients --topic shows.
func (b *Broker) addUsage(c *config.Broker, list []adminreq.Team) {
	partitions := b.Replicas.Partitions()
	shares := teams.Shares(c, b.ID, partitions)
	byName := map[string]*adminreq.Team{}
	for i := range list {
		t := &list[i]
		t.StoredBytes, t.BytesIn, t.BytesOut = shares[t.Name].StoredBytes, 0, 0
		byName[t.Name] = t
	}

	now := time.Now()
	counted := map[*replica.Topic]bool{}
	for _, p := range partitions {
		team, topic := c.TeamOf(p.Topic), p.Hosted()
		if team == nil || byName[team.Name] == nil || topic == nil || counted[topic] {
			continue
		}
		counted[topic] = true

		t := byName[team.Name]
		t.BytesIn = adminreq.Sum(t.BytesIn, b.TopicUsers.Rate(topic, clients.Writes, now))
		t.BytesOut = adminreq.Sum(t.BytesOut, b.TopicUsers.Rate(topic, clients.Reads, now))
	}
}

// serveOwner also tells an outside consumer, who is the one that needs the contact.
func (b *Broker) serveOwner(_ context.Context, caller command.Caller, topic string) (*adminreq.Owner, error) {
	team := b.Config.Load().TeamOf(topic)
	if team == nil || !caller.MayDescribe(command.Topic, topic) {
		return nil, nil
	}
	return &adminreq.Owner{Team: team.Name, Contact: team.Contact, Insider: caller.IsInsider(topic)}, nil
}

func (b *Broker) serveSizes(ctx context.Context, caller command.Caller, topics []string) ([]adminreq.TieredSize, error) {
	sizes := []adminreq.TieredSize{}
	topics = slices.DeleteFunc(topics, func(topic string) bool { return !caller.SeesInside(command.Topic, topic) })
	if len(topics) == 0 {
		return sizes, nil
	}

	// A name that is repeated must not multiply the response.
	slices.Sort(topics)
	topics = slices.Compact(topics)

	tiered, err := b.serveTieredSizes(ctx, topics)
	inBothTiers := map[wire.TopicPartition]int64{}
	for _, size := range tiered {
		inBothTiers[wire.TopicPartition{Topic: size.Topic, Partition: size.Partition}] = size.Bytes
	}

	for _, name := range topics {
		topic := b.Replicas.Topic([]byte(name))
		if topic == nil {
			continue
		}
		for index := range int32(topic.Len()) {
			log, isHere := b.Storage.Log(wire.TopicPartition{Topic: name, Partition: index})
			if !isHere {
				continue
			}
			bytes, isTiered := inBothTiers[log.Partition()]
			stats, isUsable := log.Stats() // unlike Size, it loads no idle log
			if !isTiered {
				bytes = stats.Size
			}
			if isUsable {
				sizes = append(sizes, adminreq.TieredSize{Topic: name, Partition: index, Bytes: bytes})
			}
		}
	}
	return sizes, err
}
