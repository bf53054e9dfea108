//go:build interop

package balance

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/cluster/mover"
	"barnabas/internal/operation/inspect"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

const patience = 3 * time.Minute

// newCluster starts Barnabas brokers 1 to n.
func newCluster(t *testing.T, n int32, properties ...string) *fixture.Cluster {
	c := fixture.NewOn(t, fixture.Standalone, 0)
	for id := int32(1); id <= n; id++ {
		addBroker(c, id, properties...)
	}
	return c
}

// addBroker starts a broker that ignores how full the test machine's disk is.
func addBroker(c *fixture.Cluster, id int32, properties ...string) {
	defaults := fixture.With("zookeeper.session.timeout.ms=4000",
		"balance.disk.limit.percent=100", "replica.fetch.max.bytes=20000", "replica.fetch.backoff.ms=100", "replica.fetch.wait.max.ms=100")
	c.Add(int(id), defaults, fixture.With(properties...))
	untilStatus(c, fmt.Sprint("broker ", id), func(s *inspect.ClusterStatus) bool { return broker(s, id).State == "up" })
}

// stdoutOf ignores a command's exit status.
func stdoutOf(c *fixture.Cluster, line string) string {
	stdout, _, _ := real.Try(c.T(), patience, c.Command(line))
	return stdout
}

// plannedCopies returns how many replicas the plan of a command copies.
func plannedCopies(c *fixture.Cluster, line string) int {
	c.T().Helper()
	var result struct{ Plan struct{ Copies int } }
	if err := json.Unmarshal([]byte(c.Run(line+" --output json")), &result); err != nil {
		c.T().Fatal(err)
	}
	return result.Plan.Copies
}

// untilStatus waits for a status and returns it.
func untilStatus(c *fixture.Cluster, what string, ok func(*inspect.ClusterStatus) bool) (s *inspect.ClusterStatus) {
	c.T().Helper()
	k, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		c.T().Fatal(err)
	}
	defer k.Close()
	reached := false
	defer func() {
		if !reached {
			c.T().Logf("last status: %+v, %v", s, err)
		}
	}()
	real.Until(c.T(), patience, what, func() bool {
		ctx, cancel := context.WithTimeout(c.T().Context(), 20*time.Second)
		defer cancel()
		s, err = inspect.DescribeStatus(ctx, k)
		return err == nil && ok(s)
	})
	reached = true
	return s
}

func broker(s *inspect.ClusterStatus, id int32) inspect.BrokerStatus {
	if i := slices.IndexFunc(s.Brokers, func(b inspect.BrokerStatus) bool { return b.ID == id }); i >= 0 {
		return s.Brokers[i]
	}
	return inspect.BrokerStatus{}
}

func settled(s *inspect.ClusterStatus) bool { return len(s.Moves)+len(s.Unhealthy) == 0 }
func moving(s *inspect.ClusterStatus) bool  { return len(s.Moves) > 0 }

// fillTopic creates a topic on brokers and writes bytes to each partition.
func fillTopic(c *fixture.Cluster, name string, partitions int, brokers []int32, size int, configs map[string]*string) {
	c.T().Helper()
	a := load.NewAdmin(c.T(), c.Seeds())
	load.CreateTopic(c.T(), a, name, partitions, brokers, configs)
	load.UntilInSync(c.T(), a, name, partitions, len(brokers))
	k := c.Client(kgo.ProducerBatchMaxBytes(20_000))
	defer k.Close()
	var records []*kgo.Record
	for i := range partitions * size / 1000 {
		records = append(records, &kgo.Record{Topic: name, Partition: int32(i % partitions), Value: make([]byte, 1000)})
	}
	c.SendRecords(k, records...)
}

// untilThrottles waits until the throttle settings of the cluster default and of the
// topics are exactly want.
func untilThrottles(c *fixture.Cluster, want string, topics ...string) {
	c.T().Helper()
	resources := []mover.Resource{{Type: kmsg.ConfigResourceTypeBroker}}
	for _, topic := range topics {
		resources = append(resources, mover.TopicResource(topic))
	}
	client, last := mover.Client{Kafka: load.NewAdmin(c.T(), c.Seeds()).Raw}, ""
	real.Until(c.T(), patience, "throttles: "+want, func() bool {
		configs, err := client.Configs(c.T().Context(), resources, nil)
		var found []string
		for r, props := range configs {
			for key, value := range props {
				if strings.Contains(key, "throttled") || strings.Contains(key, "alter.log.dirs") {
					found = append(found, r.Name+"/"+key+"="+value)
				}
			}
		}
		slices.Sort(found)
		if got := strings.Join(found, " "); got != last {
			last = got
			c.T().Log("throttles:", got)
		}
		return err == nil && last == want
	})
}
