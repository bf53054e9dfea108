package broker

import (
	"fmt"
	"sync"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/creation"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRacingCreationsExceedATotalByAtMostOneForEachOtherBroker(t *testing.T) {
	r := startTeamRun(t)
	const limit, partitionsEach = 10, 2
	for team, brokers := range map[string]int{"a": 1, "b": 3} {
		r.setDefault("team."+team+".max.total.partitions", new(fmt.Sprint(limit)))
		var racing sync.WaitGroup
		for i := range 30 {
			wanted := creation.Request{Name: fmt.Sprint(team, ".", i), Partitions: partitionsEach, Factor: 1}
			racing.Go(func() { _ = r.brokers[i%brokers].api.Creator.CreateAndWait(t.Context(), wanted) }) // most are rejected
		}
		racing.Wait()

		total := 0
		for name, topic := range r.readTopics() {
			if modelTeamOf(name) == team {
				total += len(topic.factors)
			}
		}
		if most := limit + (brokers-1)*partitionsEach; total < limit || total > most {
			t.Errorf("partitions created through %d brokers = %d, want %d to %d", brokers, total, limit, most)
		}
	}
}

// Either change fits the limit, and both together do not.
func TestMorePartitionsAndMoreBytesForOneTopicDoNotBothPass(t *testing.T) {
	r := startTeamRun(t)
	ctx := t.Context()
	r.setDefault("team.a.max.total.bytes", new(fmt.Sprint(8*mib)))
	controller := r.brokers[0].metadata.Cluster().ControllerID
	other := r.client()

	for round := range 10 {
		name := fmt.Sprint("a.", round)
		_, err := r.admin.CreateTopic(ctx, 1, 1, map[string]*string{"retention.bytes": new(fmt.Sprint(2 * mib))}, name)
		r.check(err)

		raise := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.bytes", Value: new(fmt.Sprint(6 * mib))}},
		}}}
		var racing sync.WaitGroup // ZooKeeper has the outcome of both
		racing.Go(func() { _, _ = r.admin.CreatePartitions(ctx, 1, name) })
		racing.Go(func() { _, _ = raise.RequestWith(ctx, other.Broker(int(controller))) })
		racing.Wait()

		if got := r.readTopics()[name].measure(name).bytes; got != 8*mib {
			t.Fatalf("reserved bytes = %.0f, want %d", got, 8*mib)
		}
		_, err = r.admin.DeleteTopic(ctx, name)
		r.check(err)
	}
}

func TestTheBrokersOwnRequestsAreNotBound(t *testing.T) {
	r := startTeamRun(t)
	r.setDefault("team.a.max.total.partitions", new("0"))
	r.setDefault("team.default.max.total.partitions", new("0"))
	controller := r.brokers[r.brokers[0].metadata.Cluster().ControllerID-1]

	response, err := controller.api.Local(t.Context(), &kmsg.CreateTopicsRequest{
		Version: 5, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "a.copy", NumPartitions: 1, ReplicationFactor: 1}},
	})
	r.check(err)
	if code := response.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; code != 0 {
		t.Errorf("error code of the broker's own creation = %d, want 0", code)
	}
	until(t, "the offsets topic exists", func() bool { return r.admin.FindGroupCoordinators(t.Context(), "g").Ok() })
}

func TestAGroupCannotChooseAnotherTeamsDeadLetterTopic(t *testing.T) {
	r := startTeamRun(t)
	for group, want := range map[string]wire.Code{"a.jobs": wire.None, "b.jobs": wire.PolicyViolation, "dlq.a.jobs": wire.PolicyViolation} {
		request := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "errors.deadletterqueue.topic.name", Value: new("dlq.a.jobs")}},
		}}}
		response, err := request.RequestWith(t.Context(), r.kafka.Broker(1))
		r.check(err)
		if got := wire.Code(response.Resources[0].ErrorCode); got != want {
			t.Errorf("error for group %s = %v, want %v", group, got, want)
		}
	}
}

func TestAPrefixCanBeAppended(t *testing.T) {
	r := startTeamRun(t)
	results, err := r.admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Op: kadm.AppendConfig, Name: "team.a.prefixes", Value: new("c.")}})
	r.check(err)
	r.check(results[0].Err)
	until(t, "both prefixes are of team a", func() bool {
		c := r.brokers[0].config.Load()
		return c.TeamOf("c.x") != nil && c.TeamOf("c.x") == c.TeamOf("a.x")
	})
}
