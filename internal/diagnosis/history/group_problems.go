package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/sys/prose"
)

// mostTopics bounds the problems of one code for one group, which may subscribe to a pattern.
const mostTopics = 10

// affected is the records that one of a group's problems concerns in a topic.
type affected struct {
	topic    string
	records  int64
	raise    []string
	furthest *position // behind, if the problem is of positions
}

// problems returns the stalls and the nearing retentions of the latest check, one for each code, group and topic.
func (f *groupForecast) problems() (all []problem.Problem) {
	for _, g := range f.groups {
		var stalled, near []affected
		for i := range g.positions {
			p := &g.positions[i]
			if p.isStalled {
				stalled = addPosition(stalled, p)
			}
			if len(p.raise) > 0 {
				near = addPosition(near, p)
			}
		}

		for _, a := range mostAffected(stalled) {
			all = append(all, f.stalledProblem(g, a))
		}
		for _, a := range mostAffected(near) {
			all = append(all, nearRetentionProblem(g.id, a))
		}
	}
	return all
}

// lossProblems returns the losses of all groups, also of those that other brokers coordinate.
func (f *groupForecast) lossProblems() (all []problem.Problem) {
	for id, topics := range f.losses {
		var lost []affected
		for _, t := range topics {
			if t.Records > 0 && !t.IsRecalled {
				lost = append(lost, affected{topic: t.Topic, records: t.Records})
			}
		}
		for _, a := range mostAffected(lost) {
			all = append(all, lostRecordsProblem(id, a))
		}
	}
	return all
}

// addPosition sums the positions of a topic, which are adjacent.
func addPosition(topics []affected, p *position) []affected {
	if len(topics) == 0 || topics[len(topics)-1].topic != p.Topic {
		topics = append(topics, affected{topic: p.Topic})
	}

	// The partition that is furthest behind needs the highest retention.
	a := &topics[len(topics)-1]
	if p.unread >= a.records || a.raise == nil {
		a.raise = p.raise
	}
	if a.furthest == nil || p.unread > a.furthest.unread {
		a.furthest = p
	}
	a.records += p.unread
	return topics
}

func mostAffected(topics []affected) []affected {
	slices.SortFunc(topics, func(a, b affected) int {
		return cmp.Or(cmp.Compare(b.records, a.records), cmp.Compare(a.topic, b.topic))
	})
	return topics[:min(len(topics), mostTopics)]
}

func (f *groupForecast) stalledProblem(g *watchedGroup, a affected) problem.Problem {
	cause := fmt.Sprintf("group %q commits no progress, and has %s waiting in topic %q", g.id, prose.Count(a.records, "record"), a.topic)
	if !f.isWithin(restartTime, g.lastMemberAt) {
		return survey.GroupStalled.New(groupResource(g.id), cause, groupCommand(g.id, problem.Remedy{
			Text:    "Start its consumers. If the application is gone for good, the command deletes the group.",
			Loss:    "The command deletes the group's offsets in all topics.",
			Command: []string{"groups", "delete"},
		}))
	}

	p := a.furthest
	return survey.GroupStalled.New(groupResource(g.id), cause, groupCommand(g.id, problem.Remedy{
		Text: "Repair its consumers: barnabas why --group names the cause. " +
			"If they fail on the first waiting record, stop them, run the command, and start them again.",
		Loss: "With the command, the group never reads that record.",
		Command: slices.Concat([]string{"groups", "reset-offsets"}, optionWords("--topic", fmt.Sprint(p.Topic, ":", p.Partition)),
			[]string{"--to-offset", fmt.Sprint(p.oldest.Offset + 1), "--execute"}),
	}))
}

func nearRetentionProblem(id string, a affected) problem.Problem {
	cause := fmt.Sprintf("group %q has %s waiting in topic %q, and retention will soon delete the oldest", id, prose.Count(a.records, "record"), a.topic)
	return survey.GroupNearRetention.New(groupResource(id), cause, problem.Remedy{
		Text:    "Start or add consumers. The command keeps the records for longer, which takes more disk space.",
		Command: slices.Concat([]string{"configs", "set"}, optionWords("--topic", a.topic), a.raise),
	})
}

func lostRecordsProblem(id string, a affected) problem.Problem {
	cause := fmt.Sprintf("group %q has lost %s", id, prose.Count(a.records, "unread record"))
	if a.topic != "" {
		cause += fmt.Sprintf(" of topic %q", a.topic)
	}
	cause += " to retention or a deletion"
	return survey.GroupLostRecords.New(groupResource(id), cause, groupCommand(id, problem.Remedy{
		Text: "Only a backup or their producer can bring the records back. barnabas why --group says whether it can lose more. " +
			"Then the command ends this warning, which otherwise stays for 24 hours.",
		Command: []string{"acknowledge-loss"},
	}))
}

// groupCommand adds a group to a remedy's command.
func groupCommand(id string, r problem.Remedy) problem.Remedy {
	// No quoting for a POSIX shell keeps control characters from the terminal.
	if !survey.IsPrintable(id) {
		return problem.Remedy{Text: "The group's name cannot be printed in a command. Follow the runbook."}
	}
	r.Command = slices.Concat(r.Command, optionWords("--group", id))
	return r
}

// optionWords keeps a name that begins with a hyphen from being taken for an option.
func optionWords(option, name string) []string {
	if strings.HasPrefix(name, "-") {
		return []string{option + "=" + name}
	}
	return []string{option, name}
}

// highestLags returns the lags of the groups that are furthest behind, in records.
func (f *groupForecast) highestLags(count int) map[string]int64 {
	type groupLag struct {
		id  string
		lag int64
	}
	highestFirst := func(a, b groupLag) int { return cmp.Or(cmp.Compare(b.lag, a.lag), cmp.Compare(a.id, b.id)) }

	// Sorting all groups in each check would cost more than the rest of it.
	var highest []groupLag
	for _, g := range f.sampled {
		candidate := groupLag{id: g.id}
		for i := range g.positions {
			candidate.lag += g.positions[i].unread
		}
		if at, _ := slices.BinarySearchFunc(highest, candidate, highestFirst); candidate.lag > 0 && at < count {
			highest = slices.Insert(highest[:min(len(highest), count-1)], at, candidate)
		}
	}

	lags := make(map[string]int64, len(highest))
	for _, g := range highest {
		lags[g.id] = g.lag
	}
	return lags
}
