package ui

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/operation/groups"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestPagesOfACLsQuotasAndZooKeeperGroups(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("t", 4),
		barnabastest.WithProperty("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"),
		barnabastest.WithProperty("super.users", "User:ANONYMOUS"))
	s, k := serveCluster(t, c)

	t.Run("deleting an ACL keeps its neighbor", func(t *testing.T) {
		const literal = `{"principal":"User:a","type":"TOPIC","resource":"t","pattern":"LITERAL","operation":"READ","permission":"ALLOW","host":"*"}`
		post(t, s, "create-acl", literal, http.StatusOK, "Added")
		post(t, s, "create-acl", strings.Replace(literal, "LITERAL", "PREFIXED", 1), http.StatusOK, "Added")
		post(t, s, "delete-acl", literal, http.StatusOK, "Deleted")
		post(t, s, "delete-acl", literal, http.StatusBadRequest, "does not exist")

		want := []aclRow{{"User:a", "TOPIC", "t", "PREFIXED", "READ", "ALLOW", "*"}}
		if got := get[listing[aclRow]](t, s, "acls").Rows; !slices.Equal(got, want) {
			t.Errorf("ACLs = %v, want %v", got, want)
		}
	})

	t.Run("a Deny for a group is added with a warning", func(t *testing.T) {
		const deny = `{"principal":"Group:g","type":"TOPIC","resource":"t","pattern":"LITERAL","operation":"READ","permission":"DENY","host":"*"}`
		post(t, s, "create-acl", deny, http.StatusOK, "binds only logins with an OAuth token")

		want := aclRow{"Group:g", "TOPIC", "t", "LITERAL", "READ", "DENY", "*"}
		if got := get[listing[aclRow]](t, s, "acls").Rows; !slices.Contains(got, want) {
			t.Errorf("ACLs = %v, want %v among them", got, want)
		}
		post(t, s, "delete-acl", deny, http.StatusOK, "Deleted")
	})

	t.Run("several operations are added only if all are valid", func(t *testing.T) {
		const entry = `{"principal":"User:b","type":"TOPIC","resource":"u","pattern":"LITERAL","permission":"ALLOW","host":"*","operation":`
		post(t, s, "create-acl", entry+`"DELETE,ANY"}`, http.StatusBadRequest, "an operation")
		post(t, s, "create-acl", entry+`"READ,WRITE"}`, http.StatusOK, "Added 2 ACLs")

		want := []aclRow{{"User:b", "TOPIC", "u", "LITERAL", "READ", "ALLOW", "*"}, {"User:b", "TOPIC", "u", "LITERAL", "WRITE", "ALLOW", "*"}}
		if got := get[listing[aclRow]](t, s, "acls?topic=u").Rows; !slices.Equal(got, want) {
			t.Errorf("ACLs of the topic u = %v, want %v", got, want)
		}
	})

	t.Run("a quota is set and removed", func(t *testing.T) {
		const entity = `{"parts":{"user":"a","client-id":null},"key":`
		post(t, s, "alter-quota", entity+`"speed","value":1}`, http.StatusBadRequest, "speed")
		post(t, s, "alter-quota", entity+`"producer_byte_rate","value":1000}`, http.StatusOK, "Set")
		real.Until(t, time.Minute, "the quota is listed", func() bool {
			rows := get[listing[quotaRow]](t, s, "quotas").Rows
			return len(rows) == 1 && rows[0].Entity == "client-id=<default>, user=a" && rows[0].Value == 1000
		})

		post(t, s, "alter-quota", entity+`"producer_byte_rate"}`, http.StatusOK, "Removed")
		real.Until(t, time.Minute, "the quota is gone", func() bool { return get[listing[quotaRow]](t, s, "quotas").Total == 0 })
	})

	t.Run("an offset in Kafka overrides that in ZooKeeper", func(t *testing.T) {
		zk, err := zookeeper.New(zookeeper.Options{Connect: c.ZooKeeper()})
		must(t, err)
		defer zk.Close()
		must(t, zk.Start(t.Context()))
		for path, data := range map[string]string{"offsets/t/0": "1", "offsets/t/1": "1", "offsets/t/2": "-1", "owners/t/3": "g_a-0"} {
			_, _, err := zk.CreateRecursive(t.Context(), "/consumers/g/"+path, []byte(data), zookeeper.Persistent)
			must(t, err)
		}
		for _, partition := range []int32{0, 0, 0, 1, 1, 1} {
			must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: partition}).FirstErr())
		}
		var inKafka kadm.Offsets
		inKafka.AddOffset("t", 1, 2, -1)
		must(t, kadm.NewClient(k).CommitAllOffsets(t.Context(), "g", inKafka))

		consumers := get[listing[groupRow]](t, s, "groups?topic=t").Rows
		if !slices.ContainsFunc(consumers, func(g groupRow) bool { return g.Kind == zookeeperGroup && g.Lag == 3 }) {
			t.Errorf("consumers of t = %+v, want the ZooKeeper group with a lag of 3", consumers)
		}

		format := func(n *int64) string {
			if n == nil {
				return "none"
			}
			return strconv.FormatInt(*n, 10)
		}
		var got []string
		for _, row := range get[groups.Report](t, s, "group?kind=zookeeper&name=g").Rows {
			got = append(got, format(row.Current)+" "+format(row.Lag)+" "+row.Consumer)
		}
		if want := []string{"1 2 ", "2 1 ", "none 0 ", "none 0 g_a-0"}; !slices.Equal(got, want) {
			t.Errorf("offsets, lags and owners = %q, want %q", got, want)
		}
	})
}
