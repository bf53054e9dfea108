package queues

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/operation/configs"
	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	timestampTypeKey = "message.timestamp.type"
	logAppendTime    = "LogAppendTime"
)

// delay returns the group's delay after the setup.
func (s *Setup) delay() time.Duration {
	return time.Duration(s.group.Int(config.ShareDelayKey)) * time.Millisecond
}

// planDelay rejects a delay that would let retention delete jobs before they are due. A repeat
// that changes neither the delay nor the topics only warns, since workers may run it as they start.
func (s *Setup) planDelay(ctx context.Context, k *kgo.Client) (err error) {
	if s.delay() == 0 {
		return nil
	}
	_, changesDelay := s.Set[config.ShareDelayKey]
	if !changesDelay && slices.Contains(s.reads, s.request.Topic) {
		return nil
	}

	topic := s.topic
	if s.CreatesTopic {
		if topic, err = previewTopic(ctx, k, s.topicSpec()); err != nil {
			return err
		}

		// A job that has become due is then kept for as long as one of a queue without a delay.
		if _, isChosen := s.TopicConfigs[retentionMsKey]; !isChosen && !groups.RetentionOutlasts(topic, s.delay()) {
			s.ExtendsRetention = true
			s.TopicConfigs[retentionMsKey] = strconv.FormatInt(s.delay().Milliseconds()+topic.Int(retentionMsKey), 10)
			topic[retentionMsKey] = configs.Value{Text: s.TopicConfigs[retentionMsKey]}
			s.planned = topic
		}
	}
	risk := s.retentionRisk(s.request.Topic, topic)

	// The delay is the group's, so it holds back the jobs of all its topics.
	for _, name := range s.reads {
		if risk == "" && changesDelay && name != s.request.Topic {
			other, _ := readTopic(ctx, k, name) // status reports what the client may not read
			risk = s.retentionRisk(name, other)
		}
	}
	if risk != "" {
		return reject(kerr.InvalidConfig, "Cannot create the queue: %s Choose a shorter delay, or give the topic a longer retention.ms first.", risk)
	}
	return nil
}

// previewTopic returns the configs that a new topic would get, or none if the client may not see them.
func previewTopic(ctx context.Context, k *kgo.Client, spec topics.Spec) (configs.Values, error) {
	responses, err := kadm.NewClient(k).ValidateCreateTopics(ctx, 1, -1, spec.Configs, spec.Name)
	if err != nil {
		return nil, failed(err, "Cannot create topic %s", spec.Name)
	}

	values := configs.Values{} // a rejection recurs when the setup validates the topic
	for key, c := range responses[spec.Name].Configs {
		values[key] = configs.Value{Text: c.MaybeValue()}
	}
	return values, nil
}

// retentionRisk returns a warning if a topic can delete jobs before they are due, or "".
func (s *Setup) retentionRisk(name string, topic configs.Values) string {
	if groups.RetentionOutlasts(topic, s.delay()) {
		return ""
	}
	return fmt.Sprintf("the retention of topic %s (retention.ms=%s) does not outlast the delay of %s, so jobs can be deleted before they are due.",
		name, topic.Text(retentionMsKey), prose.Duration(s.delay()))
}

// delayRisks names the configs of the topic that keep the delay from working.
func (s *Setup) delayRisks() (risks []string) {
	if s.delay() == 0 || s.topic == nil {
		return nil
	}

	if risk := s.retentionRisk(s.request.Topic, s.topic); risk != "" {
		risks = append(risks, risk)
	}
	if kind := s.topic.Text(timestampTypeKey); kind != logAppendTime {
		risks = append(risks, fmt.Sprintf("topic %s keeps %s=%s, so the delay counts from the time that a producer claims, and a job can run early. "+
			`To change that, run "barnabas configs set %[1]s %[2]s=%[4]s --bootstrap-server HOST:PORT".`, problem.Quote(s.request.Topic), timestampTypeKey, kind, logAppendTime))
	}
	return risks
}
