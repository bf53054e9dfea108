package groups

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/operation/configs"
	"barnabas/internal/protocol/recordage"
	"barnabas/internal/security/acl"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const retentionKey = "retention.ms"

// RetentionOutlasts reports whether a topic with these configs keeps a record for longer than a delay.
func RetentionOutlasts(topic configs.Values, delay time.Duration) bool {
	millis := topic.Int(retentionKey)
	return !strings.Contains(topic.Text("cleanup.policy"), "delete") || millis < 0 || millis > delay.Milliseconds()
}

// findDelayed sets awaitsDelay for the partitions of a share group with a delay. Offsets cannot tell
// a record that waits for its delay from one that is stuck, so it asks the leaders.
func (s *sample) findDelayed(ctx context.Context, k *kgo.Client, elapsed time.Duration) {
	positions := make([]recordage.Position, len(s.partitions))
	for i, p := range s.partitions {
		positions[i] = recordage.Position{Topic: p.Topic, Partition: p.Partition, Offset: p.next(), ShareGroup: s.report.Group, InFlight: true}
	}

	ages := askAges(ctx, k, positions)
	for i, at := range positions {
		overdue, known := ages[at]
		s.partitions[i].awaitsDelay = known && overdue < elapsed
	}
}

// awaitsDelay reports whether no partition has a record that was due at the first sample.
func (s *sample) awaitsDelay() bool {
	return len(s.partitions) > 0 && !slices.ContainsFunc(s.partitions, func(p position) bool { return !p.awaitsDelay })
}

// describeDelay completes the summary of a share group with a delay.
func (e *Explanation) describeDelay(r Report, delay time.Duration) {
	if len(e.Reasons) > 0 || e.Backlog <= 0 {
		e.Summary += fmt.Sprintf(" It holds each record back for %s.", prose.Duration(delay))
		return
	}

	e.Summary = fmt.Sprintf("Group %s keeps up. Its backlog of %d waits for the group's delay of %s, or did when this check began.",
		r.Group, e.Backlog, prose.Duration(delay))
	if len(r.Members) == 0 {
		e.Summary += " It has no members yet to take the records that become due."
	}
}

// retentionReasons names the group's topics that can delete a record before it is due, as far as
// the client may read their configs.
func retentionReasons(ctx context.Context, k *kgo.Client, r Report, delay time.Duration) (reasons []Reason) {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()

	for _, topic := range withReadableConfigs(ctx, k, partitionsOf(r.Partitions()).Topics()) {
		values, err := configs.Read(ctx, k, configs.Resource{Type: kmsg.ConfigResourceTypeTopic, Name: topic})
		if err != nil || RetentionOutlasts(values, delay) {
			continue
		}
		const format = "Topic %s has retention.ms=%s, which does not outlast the group's delay of %s, so records can be deleted before they are due. " +
			"Raise the retention, or lower the delay."
		reasons = append(reasons, Reason{Cause: ShortRetention, Topic: topic, Text: fmt.Sprintf(format, topic, values.Text(retentionKey), prose.Duration(delay))})
	}
	return reasons
}

// withReadableConfigs sorts topics, without those whose configs the brokers would deny and log.
func withReadableConfigs(ctx context.Context, k *kgo.Client, names []string) (readable []string) {
	if len(names) == 0 { // that would ask for all
		return nil
	}

	request := kmsg.NewPtrMetadataRequest()
	request.IncludeTopicAuthorizedOperations = true
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := request.RequestWith(ctx, k)
	if err != nil {
		return nil
	}

	for _, t := range response.Topics {
		if t.Topic != nil && acl.Operations(t.AuthorizedOperations).Has(acl.DescribeConfigs) {
			readable = append(readable, *t.Topic)
		}
	}
	slices.Sort(readable)
	return readable
}
