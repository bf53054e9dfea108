//go:build interop

package compat

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A ledger has a line for each thing that a broker serves. Kafka's protocol yields them, since the
// output of a command depends on its release.
type ledger []string

func (l *ledger) add(format string, args ...any) { *l = append(*l, fmt.Sprintf(format, args...)) }

func (l ledger) String() string { return strings.Join(slices.Sorted(slices.Values(l)), "\n") + "\n" }

func writeLedger(t *testing.T, dir string, l ledger) {
	must(t, os.WriteFile(filepath.Join(dir, "ledger"), []byte(l.String()), 0o644))
}

func expectLedger(t *testing.T, dir string, got ledger) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "ledger"))
	must(t, err)
	if got.String() != string(text) {
		t.Errorf("this tree serves:\n%s\nwant what the release served:\n%s", got, text)
	}
}

// brokerLedger lists what populate has stored.
func brokerLedger(u fixture.User, keeper string, withACLs bool) (l ledger) {
	t, admin, ctx := u.T(), u.Admin(), u.Context()
	l.addRecords(u, "events", 49)
	l.addRecords(u, "state", 3)
	l.addRecords(u, "txn", 3)
	l.add("offset of readers %d", u.Committed("readers", "events", 0))

	topics, err := admin.ListTopics(ctx)
	fixture.Check(t, err)
	for _, topic := range topics {
		l.add("topic %s, id %s, %d partitions", topic.Topic, topic.ID, len(topic.Partitions))
	}
	l.addConfigs(u, topics.Names())

	users, err := admin.DescribeUserSCRAMs(ctx)
	fixture.Check(t, err)
	for _, user := range users {
		l.add("user %s %v", user.User, user.CredInfos)
	}
	quotas, err := admin.DescribeClientQuotas(ctx, false, nil)
	fixture.Check(t, err)
	for _, quota := range quotas {
		l.add("quota %v %v", quota.Entity, quota.Values)
	}
	if withACLs {
		l.addACLs(u)
	}

	for _, path := range []string{"/application", "/cluster/id"} {
		lines := strings.Fields(real.Run(t, time.Minute, exec.Command(real.Binary(t), "zookeeper-shell", keeper, "get", path)))
		l.add("znode %s %s", path, lines[len(lines)-1])
	}
	return l
}

// nodeLedger lists what writeNode has stored, and a backup has too.
func nodeLedger(t *testing.T, c *fixture.Cluster, withStores bool) (l ledger) {
	l.addRecords(c.User, "jobs", 2)
	l.add("offset of readers %d", c.Committed("readers", "jobs", 0))
	if !withStores {
		return l
	}

	l.addRecords(c.User, "tiered", 2)
	c.Eventually(func() error {
		status, body := request(t, http.MethodGet, c.Node(1).Registry+"/subjects/orders-value/versions/1/schema")
		if status != http.StatusOK {
			return fmt.Errorf("status of the schema = %d, want 200: %s", status, body)
		}
		l.add("schema %s", strings.TrimSpace(body))
		return nil
	})
	return l
}

// addRecords lists the first records of a topic's partition 0, whether they were committed or not.
func (l *ledger) addRecords(u fixture.User, topic string, count int) {
	client := u.Client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	defer client.Close()

	ctx := u.Context()
	for read := 0; read < count; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			u.T().Fatalf("read %d records of %s, want %d: %v", read, topic, count, err)
		}
		for r := range fetches.RecordsAll() {
			l.add("record %s %03d at %d: %q=%q %v", topic, r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers)
			read++
		}
	}
}

// addConfigs lists the stored configs of topics, and the stored defaults of brokers.
func (l *ledger) addConfigs(u fixture.User, topics []string) {
	ofTopics, err := u.Admin().DescribeTopicConfigs(u.Context(), topics...)
	fixture.Check(u.T(), err)
	defaults, err := u.Admin().DescribeBrokerConfigs(u.Context())
	fixture.Check(u.T(), err)

	for _, resource := range slices.Concat(ofTopics, defaults) {
		fixture.Check(u.T(), resource.Err)
		stored := kmsg.ConfigSourceDynamicTopicConfig
		if resource.Name == "" {
			stored = kmsg.ConfigSourceDynamicDefaultBrokerConfig
		}
		for _, config := range resource.Configs {
			if config.Source == stored {
				l.add("config of %q: %s=%s", resource.Name, config.Key, config.MaybeValue())
			}
		}
	}
}

func (l *ledger) addACLs(u fixture.User) {
	every := kadm.NewACLs().AnyResource().Allow().AllowHosts().Deny().DenyHosts().Operations().ResourcePatternType(kadm.ACLPatternAny)
	results, err := u.Admin().DescribeACLs(u.Context(), every)
	fixture.Check(u.T(), err)
	for _, result := range results {
		fixture.Check(u.T(), result.Err)
		for _, acl := range result.Described {
			l.add("acl %v", acl)
		}
	}
}
