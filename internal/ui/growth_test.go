package ui

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/operation/groups"
	"barnabas/internal/protocol/topicname"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func grow(t *testing.T, s *Server, topic string, partitions int) []growthWarning {
	t.Helper()
	resp, body := call(t, s, "api/grow-topic", fmt.Sprintf(`{"name":%q,"confirm":%[1]q,"partitions":%d}`, topic, partitions))
	var grown grownTopic
	must(t, json.Unmarshal([]byte(body), &grown))
	if want := fmt.Sprintf("%s now has %d partitions.", topic, partitions); resp.StatusCode != http.StatusOK || grown.Message != want {
		t.Fatalf("response = %s %s, want the message %q", resp.Status, body, want)
	}
	return grown.Warnings
}

// commitAsKafka gives each group an offset in a topic that does not say how many partitions the group knows.
func commitAsKafka(t *testing.T, c *barnabastest.Cluster, topics map[string]string) {
	t.Helper()
	k, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.ClientID("__admin_client"), kgo.DisableIdempotentWrite())
	must(t, err)
	defer k.Close()

	for group, topic := range topics {
		key := kmsg.OffsetCommitKey{Version: 1, Group: group, Topic: topic}
		value := kmsg.OffsetCommitValue{Version: 3, LeaderEpoch: -1, CommitTimestamp: time.Now().UnixMilli()}
		must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: topicname.Offsets, Key: key.AppendTo(nil), Value: value.AppendTo(nil)}).FirstErr())
	}
	id := c.Leader(topicname.Offsets, 0)
	c.Kill(id)
	c.Restart(id)
}

func TestGrowingATopicNamesItsGroupsAndTheirResets(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("t", 1), barnabastest.WithTopic("other", 1), barnabastest.WithTopic("unread", 1),
		barnabastest.WithProperty("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"),
		barnabastest.WithProperty("allow.everyone.if.no.acl.found", "true"))
	s, k := serveCluster(t, c)
	commit(t, k, "recent", "t", 0, 0)
	commitAsKafka(t, c, map[string]string{"billing": "t", "two words": "t", "elsewhere": "other"})
	reset := func(group, partitions string) string {
		return "barnabas groups reset-offsets --group " + group + " --topic " + partitions + " --to-earliest --execute --bootstrap-server " + c.Addrs()[0]
	}

	real.Until(t, time.Minute, "the groups are loaded", func() bool {
		_, err := groups.FindReaders(t.Context(), k)
		return err == nil
	})
	if got := grow(t, s, "unread", 2); len(got) != 0 {
		t.Errorf("warnings of a topic without groups = %q, want none", got)
	}

	got := grow(t, s, "t", 3)
	want := []string{reset("billing", "t:1,2"), reset("'two words'", "t:1,2")}
	if len(got) != 1 || !strings.Contains(got[0].Text, "new partitions: billing, two words.") || !slices.Equal(got[0].Resets, want) {
		t.Errorf("warnings = %q, want both groups with %q", got, want)
	}

	deny(t, k, kadm.NewACLs().Groups("billing").Operations(kadm.OpAll))
	real.Until(t, time.Minute, "the group is denied", func() bool {
		_, err := groups.FindReaders(t.Context(), k)
		return err != nil
	})
	got = grow(t, s, "other", 2)
	want = []string{reset("GROUP", "other:1")}
	if len(got) != 2 || !strings.Contains(got[0].Text, "elsewhere") || !strings.Contains(got[1].Text, "Not all groups") || !slices.Equal(got[1].Resets, want) {
		t.Errorf("warnings = %q, want the group that was found, and %q for the others", got, want)
	}
}
