//go:build interop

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

// Format version 11 added ACLs for Group principals and for names with a slash, and the delays of share groups.
func TestReleasedGroupACLsSlashesAndDelaysStillApply(t *testing.T) {
	eachSince(t, real.Release0_11, releasedGroupACLsSlashesAndDelaysStillApply)
}

func releasedGroupACLsSlashesAndDelaysStillApply(t *testing.T, r release) {
	provider := real.StartOAuthProvider(t)
	c := fixture.NewSecuredBy(t, r.binary, 1, nil, fixture.OfRelease(r.commit), fixture.With(groupsFrom(provider)...))
	c.Start(c.Nodes...)
	for _, acl := range []string{
		"--allow-principal User:* --group open --resource-pattern-type prefixed",
		"--allow-principal Group:staff --group staff",
		"--deny-principal Group:staff --group open-to-others",
		"--allow-principal User:* --group team/ --resource-pattern-type prefixed",
		"--deny-principal User:* --group open/denied",
	} {
		c.Run("acls add --operation All " + acl)
	}
	expectRightsOfStaff(c, provider)

	c.CreateTopic("jobs", 1) // with CreateTime, so that a job can be due without a wait
	c.Run("share-groups create workers --topic jobs --delay 1h")
	sendJobs(c, "due", "waiting")

	for _, binary := range r.restarts(t) {
		c.Roll(binary)
		expectRightsOfStaff(c, provider)
	}
	expectJobs(c, "workers", "due")
	c.Run("share-groups create workers --topic jobs --delay 0s")
	expectJobs(c, "workers", "waiting")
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

// expectRightsOfStaff checks which consumer groups a member of staff may use.
func expectRightsOfStaff(c *fixture.Secured, provider *real.OAuthProvider) {
	c.T().Helper()
	allowed, denied := []string{"staff", "team/a"}, []string{"open-to-others", "open/denied"}
	token := provider.Token(jwt.SigningMethodRS256, jwt.MapClaims{"sub": "alice", "groups": []string{"staff"}})
	member := c.As(nil, kgo.Dialer(c.DialTLS), kgo.SASL(oauth.Auth{Token: token}.AsMechanism()))
	c.Eventually(func() error {
		got, err := permittedGroups(member, slices.Concat(allowed, denied))
		if err != nil || !slices.Equal(got, allowed) {
			return fmt.Errorf("permitted consumer groups = %q (error %v), want %q", got, err, allowed)
		}
		return nil
	})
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

// sendJobs writes a job that is older than the delay, and a new one. A queue without a delay
// delivers both in one fetch, so a worker need not wait to see that the second is held back.
func sendJobs(c *fixture.Secured, due, waiting string) {
	client := c.Client()
	defer client.Close()
	c.SendRecords(client, &kgo.Record{Topic: "jobs", Value: []byte(due), Timestamp: time.Now().Add(-2 * time.Hour)})
	c.SendRecords(client, &kgo.Record{Topic: "jobs", Value: []byte(waiting)})
}

// expectJobs has a new worker accept the jobs of its first fetch that has any.
func expectJobs(c *fixture.Secured, queue string, want ...string) {
	c.T().Helper()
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
		c.T().Fatalf("jobs of the queue %s = %q, want %q", queue, got, want)
	}
	fixture.Check(c.T(), worker.FlushAcks(c.Context()))
}
