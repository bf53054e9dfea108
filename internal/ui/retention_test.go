package ui

import (
	"reflect"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestTopicsShowTheRetentionThatApplies(t *testing.T) {
	s, k := serveCluster(t, barnabastest.Start(t,
		barnabastest.WithProperty("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"),
		barnabastest.WithProperty("allow.everyone.if.no.acl.found", "true"), barnabastest.WithProperty("log.retention.hours", "2"),
		barnabastest.WithTopic("default", 1), barnabastest.WithTopic("denied", 1),
		barnabastest.WithTopic("compact", 1), barnabastest.WithTopicConfig("compact", "cleanup.policy", "compact"),
		barnabastest.WithTopic("both", 1), barnabastest.WithTopicConfig("both", "cleanup.policy", "compact, delete"),
		barnabastest.WithTopicConfig("both", "retention.ms", "86400000"), barnabastest.WithTopicConfig("both", "retention.bytes", "1024")))
	deny(t, k, kadm.NewACLs().Topics("denied").Operations(kadm.OpDescribeConfigs))

	var rows []topicRow
	real.Until(t, time.Minute, "the denied topic has no retention", func() bool {
		rows = get[listing[topicRow]](t, s, "topics?sort=retention").Rows
		return rows[0].Retention == nil
	})
	for i, want := range []topicRow{
		{Name: "denied"},
		{Name: "default", Retention: &retention{Ms: 7200000, Bytes: -1}},
		{Name: "both", Retention: &retention{Compacts: true, Ms: 86400000, Bytes: 1024}},
		{Name: "compact", Retention: &retention{Compacts: true, Ms: -1, Bytes: -1}},
	} {
		if got := rows[i]; got.Name != want.Name || !reflect.DeepEqual(got.Retention, want.Retention) {
			t.Errorf("row %d = %s with %+v, want %s with %+v", i, got.Name, got.Retention, want.Name, want.Retention)
		}
	}
}
