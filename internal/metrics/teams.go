package metrics

import (
	"barnabas/internal/config"
	"barnabas/internal/replica"
	"barnabas/internal/service/teams"
)

// byteCounts are the bytes that clients have written and read.
type byteCounts struct{ in, out int64 }

// teamTraffic sums the topics' counters by team. A plain sum would fall when a topic is deleted or leaves the
// broker, which Prometheus takes for a restart, and then counts all that is left a second time.
type teamTraffic struct {
	seen   map[*replica.Traffic]topicReading // at the previous scrape
	totals map[string]byteCounts             // by team
}

type topicReading struct {
	topic string
	byteCounts
}

// update adds each topic's growth since the previous scrape to its team's total. That includes the last bytes
// of a topic that has gone since then. It forgets those topics, and the teams that no longer exist.
func (t *teamTraffic) update(c *config.Broker, hosted map[*replica.Traffic]string) {
	totals := map[string]byteCounts{}
	for _, team := range c.Teams() {
		totals[team.Name] = t.totals[team.Name]
	}

	read := func(traffic *replica.Traffic, topic string) topicReading {
		now := topicReading{topic, byteCounts{traffic[replica.BytesIn].Load(), traffic[replica.BytesOut].Load()}}
		if team := c.TeamOf(topic); team != nil {
			before, total := t.seen[traffic], totals[team.Name]
			totals[team.Name] = byteCounts{total.in + now.in - before.in, total.out + now.out - before.out}
		}
		return now
	}

	// A topic without a team is read too, so that its past is not charged to a team that gains its prefix.
	seen := map[*replica.Traffic]topicReading{}
	for traffic, topic := range hosted {
		seen[traffic] = read(traffic, topic)
	}
	for traffic, before := range t.seen {
		if _, isHosted := hosted[traffic]; !isHosted {
			read(traffic, before.topic)
		}
	}
	t.seen, t.totals = seen, totals
}

// teams writes this broker's share of each team's figures, and the limits on their sums.
func (s *scrape) teams() {
	c := s.Config.Load()
	if !c.HasTeams() {
		s.teamTraffic = teamTraffic{}
		return
	}

	partitions := s.Replicas.Partitions()
	hosted := map[*replica.Traffic]string{}
	for _, p := range partitions {
		if t := p.Hosted(); t != nil {
			hosted[t.Traffic()] = t.Name
		}
	}
	s.teamTraffic.update(c, hosted)
	shares, totals := teams.Shares(c, s.ID, partitions), s.teamTraffic.totals

	samples := func(value func(*config.Team) int64) {
		for _, team := range c.Teams() {
			if v := value(team); v != config.NoLimit {
				s.out.Sample(float64(v), "team", team.Name)
			}
		}
	}
	s.out.Gauge("barnabas_team_stored_bytes", "Size of this broker's replicas of a team's topics.")
	samples(func(t *config.Team) int64 { return shares[t.Name].StoredBytes })
	s.out.Gauge("barnabas_team_partitions", "Partitions of a team's topics that this broker leads.")
	samples(func(t *config.Team) int64 { return shares[t.Name].Partitions })
	s.out.Counter("barnabas_team_bytes_in_total", "Bytes that producers wrote to a team's topics.")
	samples(func(t *config.Team) int64 { return totals[t.Name].in })
	s.out.Counter("barnabas_team_bytes_out_total", "Bytes that consumers read from a team's topics.")
	samples(func(t *config.Team) int64 { return totals[t.Name].out })

	s.out.Gauge("barnabas_team_max_bytes", "A team's max.total.bytes, for the whole cluster.")
	samples(func(t *config.Team) int64 { return t.MaxTotalBytes })
	s.out.Gauge("barnabas_team_max_partitions", "A team's max.total.partitions, for the whole cluster.")
	samples(func(t *config.Team) int64 { return t.MaxTotalPartitions })
}
