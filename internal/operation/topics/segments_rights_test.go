package topics_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/operation/acls"
	"barnabas/internal/operation/topics"
	"barnabas/internal/security/acl"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTheSegmentWarningCausesNoDenial(t *testing.T) {
	c := barnabastest.Start(t,
		barnabastest.WithProperty("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"),
		barnabastest.WithProperty("allow.everyone.if.no.acl.found", "true"))
	u := fixture.UserOf(t, c.Addrs()[0])

	var asked atomic.Bool
	client := u.Client(raw.Intercept(func(key kmsg.Key, _ []byte) error {
		if key == kmsg.DescribeConfigs {
			asked.Store(true)
		}
		return nil
	}))
	expect := func(mayDescribe bool) {
		t.Helper()
		change := topics.ConfigChange{Set: map[string]string{"retention.bytes": "10485760"}}
		warning := topics.ReadSegmentDefaults(u.Context(), client).Warning("orders", change)
		if got := asked.Swap(false); got != mayDescribe {
			t.Errorf("the broker was asked for its configs = %t, want %t", got, mayDescribe)
		}
		if got := strings.Contains(warning, "could not be read"); got == mayDescribe {
			t.Errorf("the warning %q calls the configs unknown = %t, want %t", warning, got, !mayDescribe)
		}
	}
	expect(true)

	// The cluster's first ACL ends every right that it does not name.
	_, err := u.Admin().CreateACLs(u.Context(), kadm.NewACLs().Clusters().ResourcePatternType(kadm.ACLPatternLiteral).
		Operations(kadm.OpClusterAction).Allow("User:ANONYMOUS"))
	fixture.Check(t, err)
	real.Until(t, time.Minute, "the right to describe configs to end", func() bool {
		rights, err := acls.ClusterRights(u.Context(), client)
		return err == nil && !rights.Has(acl.DescribeConfigs)
	})
	expect(false)
}
