package recovery

import (
	"errors"
	"slices"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestShareGroupsThatCannotBeReadAreNeitherNamedNorLeftOut(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("jobs", 1), barnabastest.WithProperty("group.coordinator.rebalance.protocols", "classic,share"),
		barnabastest.WithProperty("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"),
		barnabastest.WithProperty("allow.everyone.if.no.acl.found", "true"))
	connect := func(options ...kgo.Opt) *kgo.Client {
		k, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.Addrs()...))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(k.Close)
		return k
	}
	shareGroupsOf := func(k *kgo.Client, topic string) []string {
		var r recoveryReport
		r.addShareGroups(t.Context(), k, []string{topic})
		return r.ShareGroups
	}

	worker := connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	go worker.PollFetches(t.Context())
	healthy := connect()
	real.Until(t, time.Minute, "the group has offsets", func() bool { return slices.Equal(shareGroupsOf(healthy, "jobs"), []string{"workers"}) })
	if got := shareGroupsOf(healthy, "other"); len(got) > 0 {
		t.Errorf("share groups of another topic = %q, want none", got)
	}

	for _, failing := range []kmsg.Key{kmsg.ListGroups, kmsg.DescribeShareGroupOffsets} {
		k := connect(kgo.RequestRetries(0), raw.Intercept(func(key kmsg.Key, _ []byte) error {
			if key == failing {
				return errors.New("the broker is gone")
			}
			return nil
		}))
		if got := shareGroupsOf(k, "other"); !slices.Equal(got, []string{unreadShareGroups}) {
			t.Errorf("share groups without %s = %q, want only %q", failing.Name(), got, unreadShareGroups)
		}
	}

	// Whoever may describe the cluster can list the group, which need not have anything to do with the topic.
	onlyOthers := kadm.NewACLs().Allow("User:other").AllowHosts().Groups("workers").Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral)
	if _, err := kadm.NewClient(healthy).CreateACLs(t.Context(), onlyOthers); err != nil {
		t.Fatal(err)
	}
	real.Until(t, time.Minute, "a hidden group is not named", func() bool {
		return slices.Equal(shareGroupsOf(healthy, "other"), []string{unreadShareGroups})
	})
}
