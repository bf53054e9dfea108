package retention

import (
	"context"
	"fmt"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
)

var leaderStartsLate = problem.Define(problem.Definition{
	Code: "leader-lacks-older-records", Severity: problem.Warning,
	Meaning: "A partition's leader starts above records that its followers hold, so consumers cannot read them. Its log was " +
		"empty while another replica led, as after an unclean election or a standby's drill. No replica deletes those records.",
	Remedy: "Move the leadership: [reassign the partition](../recover/offline-partition.md#if-the-leader-lacks-older-records) without that broker. " +
		"If the records were deleted on purpose, delete them again.",
	Runbook: "docs/recover/offline-partition.md",
})

// Problems reports the partitions that this broker leads without records that it has missed and a follower holds.
func (p *Policy) Problems(context.Context) ([]problem.Problem, error) {
	var problems []problem.Problem
	for tp, shared := range p.missed() {
		hosted := p.o.Partition(tp)
		if hosted == nil || hosted.Log().TopicID().String() != shared.TopicID {
			continue
		}

		// Once the shared start has reached the log's, a follower below it only lags in deleting.
		start := hosted.Log().StartOffset()
		holders, lowest := hosted.FollowersBelow(start)
		if len(holders) == 0 || shared.Offset >= start {
			continue
		}

		cause := fmt.Sprintf("broker %d leads %s from offset %d on, but some of brokers %v hold records from offset %d on",
			p.o.BrokerID, tp, start, holders, lowest)
		advice := fmt.Sprintf("Move the leadership, by reassigning the partition to those brokers and another in place of broker %d. "+
			"Remove none of them while this warning shows for any leader, since one may have the only copy. "+
			"If the records below offset %d were deleted on purpose, delete them again instead.", p.o.BrokerID, start)
		problems = append(problems, leaderStartsLate.New(problem.Topic(tp.Topic), cause, problem.Remedy{Text: advice}))
	}
	return problems, nil
}

// missed returns the entries of the logs that may never have had the records below their start.
func (p *Policy) missed() map[wire.TopicPartition]sharedStart {
	p.mu.Lock()
	defer p.mu.Unlock()
	missed := map[wire.TopicPartition]sharedStart{}
	for tp, s := range p.mu.starts {
		if s.Missed {
			missed[tp] = s
		}
	}
	return missed
}
