package compare

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"barnabas/internal/mirror/state"
)

// slowRate, in bytes per second, keeps a new copy from filling the disk before it is tiered.
const slowRate = 1 << 20

// CopyAgain is a topic that can only follow its source as a new copy. The caller has checked invariant 3.
type CopyAgain struct {
	Link     state.Link
	Topic    string
	Purpose  string // begins the sentence of the step that deletes the topic
	Warning  string // a further sentence of that step, with a space at its end
	Unshared []Tail
	Configs  map[string]string // the overrides to restore
}

// Tail is the end of a partition, which the source lacks.
type Tail struct {
	Partition int32
	From      int64 // its first offset; 0 if that is not known
}

// Steps returns the commands that delete the topic here and copy it again, for a topic that its link already
// follows.
func (a CopyAgain) Steps() []state.Step {
	create := step("copy-topic", a.Topic, "Let the link create the topic again:", "mirror", "resume", "--name", a.Link.Name)
	steps := slices.Concat(a.save(), a.limitRate(), a.delete(), []state.Step{create}, a.configure(), a.restoreRate())
	for i := range steps {
		steps[i].NeedsSource = true
	}
	return steps
}

// StepsToFollow returns the commands that delete tiered topics here and copy them again, after follow has
// rejected them. topics must not be empty. running says that their link has not finished.
func StepsToFollow(topics []CopyAgain, running bool) (steps []state.Step) {
	first := topics[0]
	for _, a := range topics {
		steps = slices.Concat(steps, a.save(), a.delete())
	}
	follow := step("copy-topic", "", "Follow the source, slowly until the new copy is tiered:",
		"mirror", "follow", "--name", first.Link.Name, "--truncate")
	if running {
		steps = append(steps, first.limitRate()...)
	} else {
		follow.Command = append(follow.Command, "--rate-limit", first.slowRate())
	}
	steps = append(steps, follow)
	for _, a := range topics {
		steps = append(steps, a.configure()...)
	}
	return append(steps, first.restoreRate()...)
}

// IsTiered reports whether a topic's overrides turn tiered storage on.
func IsTiered(overrides map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(overrides["remote.storage.enable"]), "true")
}

// save returns a step for each unshared tail, which writes it to a file before the topic is deleted (invariant
// 3).
func (a CopyAgain) save() (steps []state.Step) {
	for _, tail := range a.Unshared {
		text := fmt.Sprintf("Save the records of %s-%d that the source may lack, and go on only if that succeeds. "+
			"`barnabas produce` reads the file with --input json:", a.Topic, tail.Partition)
		s := step("save-records", a.Topic, text,
			"consume", "--topic", a.Topic, "--partition", fmt.Sprint(tail.Partition), "--raw", "--output", "json")
		s.SaveTo = fmt.Sprintf("%s-%d.jsonl", a.Topic, tail.Partition)
		if tail.From > 0 {
			s.Command = append(s.Command, "--offset", fmt.Sprintf("%d-", tail.From))
			s.SaveTo = fmt.Sprintf("%s-%d-from-%d.jsonl", a.Topic, tail.Partition, tail.From) // an earlier failback's file stays
		}
		steps = append(steps, s)
	}
	return steps
}

func (a CopyAgain) delete() []state.Step {
	text := fmt.Sprintf("%s, delete %s here, with its groups' offsets, and copy it again. %s"+
		"Until the new copy is complete, only the source has its records:", a.Purpose, a.Topic, a.Warning)
	return []state.Step{step("delete-topic", a.Topic, text, "topics", "--delete", "--topic", regexp.QuoteMeta(a.Topic))}
}

// configure returns the step that restores the topic's overrides on the new copy, if there are any to restore.
func (a CopyAgain) configure() []state.Step {
	configs := maps.Clone(a.Configs)
	// These name the replicas of the deleted topic.
	delete(configs, "leader.replication.throttled.replicas")
	delete(configs, "follower.replication.throttled.replicas")
	if len(configs) == 0 {
		return nil
	}
	return []state.Step{step("configure-topic", a.Topic, "Restore the configs that the topic had here. Repeat this if it does not exist yet:",
		"configs", "--alter", "--topic", a.Topic, "--add-config", configList(configs))}
}

func (a CopyAgain) slowRate() string {
	return fmt.Sprint(min(cmp.Or(a.Link.RateLimit, slowRate), slowRate))
}

func (a CopyAgain) limitRate() []state.Step {
	return a.setRate("limit-rate", "Slow the link down until the new copy is tiered:", a.slowRate())
}

func (a CopyAgain) restoreRate() []state.Step {
	return a.setRate("restore-rate", "Restore the link's rate:", fmt.Sprint(a.Link.RateLimit))
}

// setRate returns a step that changes the link's rate limit, or none if the topic is not tiered.
func (a CopyAgain) setRate(code, text, rate string) []state.Step {
	if !IsTiered(a.Configs) {
		return nil
	}
	return []state.Step{step(code, a.Topic, text, "mirror", "update", "--name", a.Link.Name, "--rate-limit", rate)}
}
