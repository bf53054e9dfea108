//go:build interop && release

package compat

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

// The operator takes the steps of "Back to 0.10.1" in docs/operate/upgrade.md for the user bob and the queue
// "prepared". For alice and the other queues, the test expects what that page warns of.
func TestGroupACLsSlashesAndDelaysLapseInARollbackAndReturnWithTheUpgrade(t *testing.T) {
	c := startBusyCluster(t, real.Release0_10_1)
	provider := real.StartOAuthProvider(t)
	for _, n := range c.Nodes {
		n.Properties = append(n.Properties, groupsFrom(provider)...)
		c.replace(n, real.Binary(t))
	}

	addNewKindsOfACLs(c)
	expectRights(c, provider)
	acls := c.Await("acls list", "Group:staff", "name=open/denied")
	createDelayedQueues(c)
	c.Run("configs alter --group prepared --delete-config " + config.ShareDelayKey)

	for i, n := range c.Nodes {
		c.replace(n, c.released)
		expectRights(c, provider)
		if i == 0 {
			c.Await("status --output json", "group-deny-ignored", "share-delay-unsupported", "mixed-releases")
		}
	}
	fixture.Contains(t, c.Run("acls list"), "Group:staff", "name=open⫽denied", "name=team⫽")
	expectDelaysIgnored(c)

	for _, n := range c.Nodes {
		c.replace(n, real.Binary(t))
		expectRights(c, provider)
	}
	if got := c.Run("acls list"); got != acls {
		t.Errorf("ACLs after the second upgrade:\n%s\nwant:\n%s", got, acls)
	}
	expectOnlyTheForgottenDelay(c)
	c.checkLedger()
}

// groupsFrom returns the properties with which a node of barnabas init accepts a provider's tokens and their groups.
func groupsFrom(provider *real.OAuthProvider) []string {
	const listener = "listener.name.client."
	return []string{
		listener + "sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER",
		listener + "oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
		listener + "oauthbearer.sasl.server.callback.handler.class=" + config.OAuthValidatorClass,
		"sasl.oauthbearer.jwks.endpoint.url=" + provider.URL + "/keys",
		"sasl.oauthbearer.expected.issuer=" + provider.URL,
		"sasl.oauthbearer.expected.audience=kafka",
		"sasl.oauthbearer.groups.claim.name=groups",
	}
}

// addNewKindsOfACLs adds an Allow and a Deny for a Group principal, and for a name with a slash.
// bob also gets ACLs with the same effect that 0.10.1 understands.
func addNewKindsOfACLs(c *busyCluster) {
	const prefixed = " --resource-pattern-type prefixed"
	for _, acl := range []string{
		"--allow-principal User:bob --group staff --group team" + prefixed,
		"--deny-principal User:bob --group open" + prefixed,
		"--allow-principal User:* --group open" + prefixed,
		"--allow-principal Group:staff --group staff",
		"--deny-principal Group:staff --group open-to-others",
		"--allow-principal User:* --group team/" + prefixed,
		"--deny-principal User:* --group open/denied",
	} {
		c.Run("acls add --operation All " + acl)
	}
}

// expectRights asks each node which consumer groups the two members of staff may use.
func expectRights(c *busyCluster, provider *real.OAuthProvider) {
	c.t.Helper()
	allowed, denied := []string{"staff", "team/a"}, []string{"open-to-others", "open/denied"}
	for _, user := range []string{"alice", "bob"} {
		token := provider.Token(jwt.SigningMethodRS256, jwt.MapClaims{"sub": user, "groups": []string{"staff"}})
		member := c.As(nil, kgo.Dialer(c.DialTLS), kgo.SASL(oauth.Auth{Token: token}.AsMechanism()))
		for _, n := range c.Nodes {
			want := allowed
			if user == "alice" && n.Binary == c.released {
				want = denied
			}
			c.Eventually(func() error {
				got, err := permittedGroups(member.Via(n), slices.Concat(allowed, denied))
				if err != nil || !slices.Equal(got, want) {
					return fmt.Errorf("consumer groups of %s at node %d = %q (error %v), want %q", user, n.ID, got, err, want)
				}
				return nil
			})
		}
	}
}

// permittedGroups returns the groups whose coordinator the user's first bootstrap server reveals.
func permittedGroups(u fixture.User, groups []string) (permitted []string, err error) {
	client := u.Client()
	defer client.Close()
	request := &kmsg.FindCoordinatorRequest{CoordinatorKeys: groups}
	response, err := request.RequestWith(u.Context(), client.SeedBrokers()[0])
	if err != nil {
		return nil, err
	}

	for _, group := range response.Coordinators {
		if group.ErrorCode == 0 {
			permitted = append(permitted, group.Key)
		} else if group.ErrorCode != kerr.GroupAuthorizationFailed.Code {
			return nil, kerr.ErrorForCode(group.ErrorCode)
		}
	}
	return permitted, nil
}

// delayedQueues lose their delay before the rollback, after it, and never.
var delayedQueues = []string{"prepared", "repaired", "forgotten"}

// createDelayedQueues leaves each queue with a finished job, and with one that waits.
func createDelayedQueues(c *busyCluster) {
	c.CreateTopic("jobs", 1) // with CreateTime, so that a job can be due without a wait
	for _, queue := range delayedQueues {
		c.Run("share-groups create " + queue + " --topic jobs --delay 1h")
	}
	sendJobs(c, "due 1", "waiting 1")
	for _, queue := range delayedQueues {
		expectJobs(c, queue, "due 1")
	}
}

// expectDelaysIgnored checks what "Earlier releases" in docs/reference/queues.md says of 0.10.1.
func expectDelaysIgnored(c *busyCluster) {
	for _, queue := range delayedQueues {
		expectJobs(c, queue, "waiting 1")
	}
	fixture.Lacks(c.t, c.Run("export")+c.Run("configs describe --group forgotten"), config.ShareDelayKey)
	fixture.Contains(c.t, c.Node(1).Output(), "invalid group config", "forgotten")

	const otherChange = " --add-config share.delivery.count.limit=3"
	c.Run("configs alter --group prepared" + otherChange)
	c.Fails("configs alter --group repaired"+otherChange, config.ShareDelayKey)
	c.Fails("configs alter --group repaired --delete-config "+config.ShareDelayKey, config.ShareDelayKey)
	c.Run("share-groups create repaired --topic jobs --delay 0s")
	c.Run("configs alter --group repaired" + otherChange)
}

func expectOnlyTheForgottenDelay(c *busyCluster) {
	sendJobs(c, "due 2", "waiting 2")
	expectJobs(c, "prepared", "due 2", "waiting 2")
	expectJobs(c, "repaired", "due 2", "waiting 2")
	expectJobs(c, "forgotten", "due 2")

	c.Run("share-groups create forgotten --topic jobs --delay 0s")
	expectJobs(c, "forgotten", "waiting 2")
}

// sendJobs writes a job that is older than the delay, and a new one. A queue without a delay
// delivers both in one fetch, so a worker need not wait to see that the second is held back.
func sendJobs(c *busyCluster, due, waiting string) {
	client := c.Client()
	defer client.Close()
	c.SendRecords(client, &kgo.Record{Topic: "jobs", Value: []byte(due), Timestamp: time.Now().Add(-2 * time.Hour)})
	c.SendRecords(client, &kgo.Record{Topic: "jobs", Value: []byte(waiting)})
}

// expectJobs has a new worker accept the jobs of its first fetch that has any.
func expectJobs(c *busyCluster, queue string, want ...string) {
	c.t.Helper()
	worker := c.Client(kgo.ShareGroup(queue), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(100*time.Millisecond))
	defer worker.Close()

	var got []string
	for ctx := c.Context(); len(got) == 0 && ctx.Err() == nil; {
		for _, job := range worker.PollFetches(ctx).Records() {
			got = append(got, string(job.Value))
			job.Ack(kgo.AckAccept)
		}
	}
	if !slices.Equal(got, want) {
		c.t.Fatalf("jobs of the queue %s = %q, want %q", queue, got, want)
	}
	must(c.t, worker.FlushAcks(c.Context()))
}
