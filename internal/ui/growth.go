package ui

import (
	"cmp"
	"fmt"

	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/topics"
)

type topicGrowth struct {
	topicTarget
	Partitions int32
}

// grownTopic is the outcome of growTopic.
type grownTopic struct {
	Message  string          `json:"message"`
	Warnings []growthWarning `json:"warnings"`
}

// growthWarning is about groups that may skip the first records of the new partitions.
type growthWarning struct {
	Text   string   `json:"text"`
	Resets []string `json:"resets"` // lines for a shell
}

func growTopic(r *request, in topicGrowth) (grownTopic, error) {
	t, err := r.writableTopic(in.topicTarget)
	if err := cmp.Or(in.confirmed(), err); err != nil {
		return grownTopic{}, err
	}
	if err := topics.Grow(r.ctx, r.kafka, []topics.Growth{{Name: in.Name, Partitions: in.Partitions}}, false); err != nil {
		return grownTopic{}, err
	}

	return grownTopic{
		Message:  fmt.Sprintf("%s now has %d partitions.", in.Name, in.Partitions),
		Warnings: r.growthWarnings(groups.Growth{Topic: in.Name, From: int32(len(t.Partitions)), To: in.Partitions}),
	}, nil
}

// growthWarnings names the groups without an offset in the new partitions, and says if it could not list them all.
func (r *request) growthWarnings(growth groups.Growth) []growthWarning {
	warnings := []growthWarning{}
	readers, incomplete := groups.FindReaders(r.ctx, r.kafka, growth)

	if names := readers[growth.Topic]; len(names) > 0 {
		warning := growthWarning{Text: growth.Warning(names)}
		for _, name := range names {
			warning.Resets = append(warning.Resets, r.commandLine(growth.ResetCommand(name)...))
		}
		warnings = append(warnings, warning)
	}

	if incomplete != nil {
		const format = "Not all groups with offsets in topic %s could be listed (%s). %s"
		warnings = append(warnings, growthWarning{
			Text:   fmt.Sprintf(format, growth.Topic, explain(incomplete).Message, groups.GrowthAdvice),
			Resets: []string{r.commandLine(growth.ResetCommand("GROUP")...)},
		})
	}
	return warnings
}
