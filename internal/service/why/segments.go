package why

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/sys/prose"
)

// LargeSegments are the logs of one topic on one broker in which a segment keeps records far beyond their
// retention. Package diagnosis reports them in the same words.
type LargeSegments struct {
	Topic      string
	Partitions []int32
	Excess     int64 // bytes beyond the retention

	needed int64 // bytes to append before retention deletes those segments
	logs   []*storage.Log
}

// FindLargeSegments looks at the partitions that match, and returns the topics in the order of their names.
// It leaves out a topic that a link fills, which keeps what its source keeps and cannot be emptied.
func FindLargeSegments(logs []*storage.Log, replicas *replica.Manager, match func(*storage.Log, *replica.Partition) bool) []*LargeSegments {
	byTopic := map[string]*LargeSegments{}
	for _, l := range logs {
		tp := l.Partition()
		p := replicas.Partition(tp)
		if p == nil || !match(l, p) || p.WriteMode() != replica.Writable {
			continue
		}
		excess, far := l.SegmentExcess()
		if !far {
			continue
		}

		s := byTopic[tp.Topic]
		if s == nil {
			s = &LargeSegments{Topic: tp.Topic}
			byTopic[tp.Topic] = s
		}
		s.Partitions = append(s.Partitions, tp.Partition)
		s.Excess += excess.Bytes
		s.needed += excess.Needed
		s.logs = append(s.logs, l)
	}

	var found []*LargeSegments
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		slices.Sort(byTopic[topic].Partitions)
		found = append(found, byTopic[topic])
	}
	return found
}

// Cause is a clause that follows the names of the partitions and a verb.
func (s *LargeSegments) Cause() string {
	return fmt.Sprintf("about %s beyond the topic's retention, which deletes only whole segments", prose.Bytes(s.Excess))
}

// Remedy returns smaller segments where those free the space. They take effect only through further
// writes, so on a disk without room for those it returns the deletion of the records.
func (s *LargeSegments) Remedy() problem.Remedy {
	fit := s.fitCommand()
	if s.lacksRoom() {
		remedy := problem.Remedy{
			Loss:    fmt.Sprintf("Emptying %s deletes all its records, also those within the retention.", s.Topic),
			Text:    "If you can, grow the disk instead. Otherwise empty the topic, which frees the space within seconds.",
			Command: []string{"topics", "empty", s.Topic},
		}
		if fit != nil {
			// On a line of its own, so that nobody pastes only the command that empties.
			remedy.Text += " Either way, run the first of these two commands, or the disk fills again:\n" + commandLine(fit)
		}
		return remedy
	}

	const when = "retention deletes the large segment once the newer records fill retention.bytes, or all of its own have expired."
	if fit == nil {
		return problem.Remedy{Text: "The limits of new segments fit the retention already, and " + when}
	}
	return problem.Remedy{
		Loss:    "Records beyond the retention are deleted sooner.",
		Text:    "With smaller segments, the next write begins a new one, and " + when,
		Command: fit,
	}
}

// fitCommand returns the arguments that give the topic smaller segments, or nil if it has those.
func (s *LargeSegments) fitCommand() []string {
	pairs := s.logs[0].Config().FittingSegments()
	if len(pairs) == 0 {
		return nil
	}
	return slices.Concat([]string{"configs", "set", s.Topic}, pairs)
}

// lacksRoom reports whether a disk would be full before retention deletes the large segments. That disk must
// be low on space already, because only then does emptying a topic free its active segments.
func (s *LargeSegments) lacksRoom() bool {
	return slices.ContainsFunc(s.logs, func(l *storage.Log) bool {
		return l.DiskFull() || l.LowOnSpace() && l.SpareBytes() < s.needed
	})
}

// commandLine leaves the cluster to the tool that prints the line.
func commandLine(arguments []string) string {
	return problem.Remedy{Command: arguments}.CommandLine(problem.Connection{BootstrapServer: "HOST:PORT"})
}

// whyLargeSegments is left to leaders, unless a follower's disk is low on space. A broker that rolls by
// retention needs no advice while it has space, since its next checks delete the excess.
func (e *Explainer) whyLargeSegments(topic string) (reasons []string) {
	match := func(l *storage.Log, p *replica.Partition) bool {
		leads := p.View().Role == replica.Leader
		return p.Topic == topic && (l.LowOnSpace() || leads && !l.Config().RollByRetention)
	}
	for _, s := range FindLargeSegments(e.o.Storage.Logs(), e.o.Replicas, match) {
		reason := fmt.Sprintf("Broker %d: partitions %v keep %s.", e.o.BrokerID, s.Partitions, s.Cause())

		// Only the disk's problem advises to empty a topic, since it knows whether that frees enough.
		if fit := s.fitCommand(); s.lacksRoom() {
			reason += " The disk has no room for the further records after which it would delete those."
		} else if fit != nil {
			reason += " Smaller segments let it delete them as further records arrive: " + commandLine(fit)
		}
		reasons = append(reasons, reason)
	}
	return reasons
}
