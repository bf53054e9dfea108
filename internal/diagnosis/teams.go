package diagnosis

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/service/teams"
	"barnabas/internal/sys/prose"
)

var (
	teamLimitsUnsupported = problem.Define(problem.Definition{
		Code: "team-limits-unsupported", Severity: problem.Warning,
		Meaning: "The cluster has [teams](teams.md), and a live broker runs Kafka or a release before 0.13.0. " +
			"It accepts requests that break their limits.",
		Remedy:  "Upgrade that broker. To go on with a rollback, delete the `team.*` defaults.",
		Runbook: "docs/reference/teams.md#older-brokers",
	})
	teamOverLimit = problem.Define(problem.Definition{
		Code: "team-over-limit", Severity: problem.Warning,
		Meaning: "A [team](teams.md) or one of its topics is beyond a limit, or the team stores more than `max.total.bytes`. " +
			"No write is rejected, but nothing can grow further beyond that limit.",
		Remedy:  "Ask the team's contact to change or delete topics, or raise the limit.",
		Runbook: "docs/reference/teams.md#a-team-over-its-limit",
	})
)

const teamBytesCommand = "teams.bytes"

var _ = command.Define[struct{}](command.Spec{
	Name: teamBytesCommand, Access: command.ClusterAction,
	Summary: "Returns what each team reserves and stores on the broker, so that the controller can compare the sums with the limits.",
})

// teamBytes is what a team's replicas reserve and store on local disks.
type teamBytes struct {
	Reserved int64 `json:"reserved"`
	Stored   int64 `json:"stored"`
}

func (t teamBytes) plus(more teamBytes) teamBytes {
	return teamBytes{teams.AddBytes(t.Reserved, more.Reserved), t.Stored + more.Stored}
}

// checkTeamSupport runs on every broker, because the controller may be one of the older ones.
func (b *Broker) checkTeamSupport(context.Context) ([]problem.Problem, error) {
	if !b.Config.Load().HasTeams() {
		return nil, nil
	}
	// A broker that has not identified itself does not respond, which is a problem of its own.
	older, _ := b.Peers.BrokersBelow(wire.Level0_13)
	if len(older) == 0 {
		return nil, nil
	}

	cause := fmt.Sprintf("brokers %v do not apply the limits of teams", older)
	remedy := problem.Remedy{Text: "Upgrade them to Barnabas 0.13.0 or later. To go on with a rollback, delete the cluster defaults team.*."}
	return []problem.Problem{teamLimitsUnsupported.New(problem.Cluster(), cause, remedy)}, nil
}

// checkTeamTopics reports the topics that are beyond a limit on single topics. The leader of
// a topic's first partition does that, because only brokers with a replica follow its configs.
func (b *Broker) checkTeamTopics(context.Context) (problems []problem.Problem, _ error) {
	c := b.Config.Load()
	if !c.HasTeams() {
		return nil, nil
	}

	for _, t := range b.Metadata.Topics() {
		team := c.TeamOf(t.Name)
		first := b.Replicas.Partition(wire.TopicPartition{Topic: t.Name})
		if team == nil || first == nil || first.Log() == nil || first.View().Role != replica.Leader {
			continue
		}

		shape := teams.Shape{Partitions: len(t.Partitions), Config: first.Log().Config()}
		if broken := teams.BrokenLimits(team, t.Name, shape, lowestFactor(t)); len(broken) > 0 {
			cause := fmt.Sprintf("topic %s is beyond the limits of team %s: %s", t.Name, team.Name, strings.Join(broken, "; "))
			problems = append(problems, teamOverLimit.New(problem.Topic(t.Name), cause, askTeam(team, "change the topic")))
		}
	}
	return problems, nil
}

func lowestFactor(t *metadata.Topic) int {
	lowest := math.MaxInt
	for _, p := range t.Partitions {
		lowest = min(lowest, len(p.Replicas))
	}
	return lowest
}

// checkTeamTotals reports the teams that are beyond a total. It runs on the controller.
func (b *Broker) checkTeamTotals(ctx context.Context) (problems []problem.Problem, _ error) {
	c := b.Config.Load()
	if !slices.ContainsFunc(c.Teams(), (*config.Team).HasTotals) {
		return nil, nil
	}

	partitions := map[*config.Team]int64{}
	for _, t := range b.Metadata.Topics() {
		partitions[c.TeamOf(t.Name)] += int64(len(t.Partitions))
	}
	var bytes map[string]teamBytes
	if slices.ContainsFunc(c.Teams(), hasByteLimit) {
		bytes = b.sumTeamBytes(ctx)
	}

	for _, team := range c.Teams() {
		if excesses := teamExcesses(team, partitions[team], bytes[team.Name]); len(excesses) > 0 {
			cause := "team " + team.Name + " " + strings.Join(excesses, ", and ")
			resource := problem.Resource{Kind: problem.KindTeam, Name: team.Name}
			problems = append(problems, teamOverLimit.New(resource, cause, askTeam(team, "delete topics or lower their retention")))
		}
	}
	return problems, nil
}

func hasByteLimit(t *config.Team) bool { return t.MaxTotalBytes != config.NoLimit }

// teamExcesses returns a predicate for each total that is beyond its limit.
func teamExcesses(t *config.Team, partitions int64, bytes teamBytes) (excesses []string) {
	if t.MaxTotalPartitions != config.NoLimit && partitions > t.MaxTotalPartitions {
		excesses = append(excesses, fmt.Sprintf("has %s of %d (max.total.partitions)", prose.Count(partitions, "partition"), t.MaxTotalPartitions))
	}
	if hasByteLimit(t) && bytes.Reserved > t.MaxTotalBytes {
		excesses = append(excesses, fmt.Sprintf("reserves %s of %s (max.total.bytes)", prose.Bytes(bytes.Reserved), prose.Bytes(t.MaxTotalBytes)))
	}
	if hasByteLimit(t) && bytes.Stored > t.MaxTotalBytes {
		excesses = append(excesses, fmt.Sprintf("stores %s of %s (max.total.bytes)", prose.Bytes(bytes.Stored), prose.Bytes(t.MaxTotalBytes)))
	}
	return excesses
}

func askTeam(t *config.Team, action string) problem.Remedy {
	whom := "the team"
	if t.Contact != "" {
		whom = "the team's contact, " + t.Contact + ","
	}
	return problem.Remedy{Text: fmt.Sprintf("Ask %s to %s, or change the limit.", whom, action)}
}

// sumTeamBytes asks all live brokers. One that does not respond, or is too old to, is a problem of its
// own. The sums are then too low, and raise no false alarm.
func (b *Broker) sumTeamBytes(ctx context.Context) map[string]teamBytes {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	brokers := b.Metadata.Cluster().Brokers
	responses := make([]map[string]teamBytes, len(brokers))
	var asking sync.WaitGroup
	for i, broker := range brokers {
		if broker.ID != b.ID {
			asking.Go(func() { _ = b.callPeer(ctx, broker.ID, teamBytesCommand, &responses[i]) })
		}
	}
	sums := b.ownTeamBytes()
	asking.Wait()

	for _, response := range responses {
		for team, bytes := range response {
			sums[team] = sums[team].plus(bytes)
		}
	}
	return sums
}

// ownTeamBytes returns this broker's share of each team.
func (b *Broker) ownTeamBytes() map[string]teamBytes {
	c := b.Config.Load()
	sums := map[string]teamBytes{}
	for team, share := range teams.Shares(c, b.ID, b.Replicas.Partitions()) {
		sums[team] = teamBytes{share.ReservedBytes, share.StoredBytes}
	}
	return sums
}
