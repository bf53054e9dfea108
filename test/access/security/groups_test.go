//go:build interop

package security

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/service/clients"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const groupsClaim = "sasl.oauthbearer.groups.claim.name"

// groupBroker takes groups from the tokens on its OAuth listener. Its Cluster is a super user.
type groupBroker struct {
	*fixture.Cluster
	provider *real.OAuthProvider
	oauth    string
}

func startGroupBroker(t testing.TB, properties ...string) groupBroker {
	b := groupBroker{provider: real.StartOAuthProvider(t), oauth: "127.0.0.1:" + real.FreePort(t)}
	b.Cluster = fixture.Start(t, 1, func(_ testing.TB, n *fixture.Node) {
		n.Properties = append(n.Properties,
			"listeners=PLAINTEXT://"+n.Addr+",CONTROLLER://"+n.Controller+",OAUTH://"+b.oauth,
			"advertised.listeners=PLAINTEXT://"+n.Addr+",OAUTH://"+b.oauth, "inter.broker.listener.name=PLAINTEXT",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OAUTH:SASL_PLAINTEXT",
			"sasl.enabled.mechanisms=OAUTHBEARER", "listener.name.oauth.oauthbearer.sasl.jaas.config="+oauthModule+" required;",
			"listener.name.oauth.oauthbearer.sasl.server.callback.handler.class="+config.OAuthValidatorClass,
			"sasl.oauthbearer.jwks.endpoint.url="+b.provider.URL+"/keys", "sasl.oauthbearer.expected.audience=kafka",
			"sasl.oauthbearer.expected.issuer="+b.provider.URL, groupsClaim+"=groups",
			"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS", tokenKey)
	}, fixture.With(properties...))
	return b
}

// loginRequests authenticate a connection as alice, or authenticate it again.
func (b groupBroker) loginRequests(groups ...string) (handshake, login kmsg.Request) {
	token := b.provider.Token(jwt.SigningMethodRS256, jwt.MapClaims{"groups": groups, "email": "alice@corp.test"})
	return &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"},
		&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte("n,,\x01auth=Bearer " + token + "\x01\x01")}
}

func (b groupBroker) logIn(t testing.TB, c *raw.Conn, groups ...string) *raw.Conn {
	t.Helper()
	handshake, login := b.loginRequests(groups...)
	raw.Do[*kmsg.SASLHandshakeResponse](c, handshake)
	if r := raw.Do[*kmsg.SASLAuthenticateResponse](c, login); r.ErrorCode != 0 || len(r.SASLAuthBytes) > 0 {
		t.Fatalf("login with the groups %q = %+v, want success", groups, r)
	}
	return c
}

func (b groupBroker) member(t testing.TB, groups ...string) *raw.Conn {
	t.Helper()
	return b.logIn(t, raw.Dial(t, b.oauth), groups...)
}

func oneRecord(topic string) *kmsg.ProduceRequest {
	builder := record.NewBuilder(record.BatchOptions{})
	builder.Append(time.Now().UnixMilli(), nil, make([]byte, 100))
	return raw.ProduceRequest(9, 1, topic, 0, must(builder.Build()))
}

func callOn(t *testing.T, c *raw.Conn, name string, in, out any) error {
	return command.Call(t.Context(), func(_ context.Context, r kmsg.Request) (kmsg.Response, error) { return c.Try(r) }, name, in, out)
}

// permitted reports whether a response's code is NONE. Any code but that and the denial ends the test.
func permitted(t testing.TB, code int16, denial wire.Code) bool {
	t.Helper()
	if code != 0 && wire.Code(code) != denial {
		t.Fatalf("error code = %v, want NONE or %v", wire.Code(code), denial)
	}
	return code == 0
}

// probe reports whether a connection has a right that the group "pay" has on the topic "pay" or the
// cluster. n counts the earlier calls for the connection, whose state it carries on.
type probe func(t *testing.T, c *raw.Conn, n int32) bool

// probes has one for each place that asks for a principal's rights, or caches a decision.
func probes(topicID [16]byte) map[string]probe {
	var fetchSession, shareMember, memberEpoch int32
	return map[string]probe{
		"produce": func(t *testing.T, c *raw.Conn, _ int32) bool {
			r := raw.Do[*kmsg.ProduceResponse](c, oneRecord("pay"))
			return permitted(t, r.Topics[0].Partitions[0].ErrorCode, wire.TopicAuthorizationFailed)
		},
		"idempotence": func(_ *testing.T, c *raw.Conn, _ int32) bool {
			r := raw.Do[*kmsg.InitProducerIDResponse](c, kmsg.NewPtrInitProducerIDRequest())
			return wire.Code(r.ErrorCode) != wire.ClusterAuthorizationFailed // the first block of ids may still be loading
		},
		"list of topics with their operations": func(_ *testing.T, c *raw.Conn, _ int32) bool {
			r := raw.Do[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{Version: 9, IncludeTopicAuthorizedOperations: true})
			return len(r.Topics) > 0 && acl.Operations(r.Topics[0].AuthorizedOperations).Has(acl.Write)
		},
		"idle partition of a fetch session": func(t *testing.T, c *raw.Conn, n int32) bool {
			in := &kmsg.FetchRequest{Version: 11, ReplicaID: -1, MaxBytes: 1 << 20, SessionEpoch: n}
			if n == 0 {
				partition := kmsg.NewFetchRequestTopicPartition()
				in.Topics, fetchSession = []kmsg.FetchRequestTopic{{Topic: "pay-idle", Partitions: []kmsg.FetchRequestTopicPartition{partition}}}, 0
			}
			in.SessionID = fetchSession
			r := raw.Do[*kmsg.FetchResponse](c, in)
			if fetchSession = r.SessionID; r.ErrorCode != 0 || fetchSession == 0 {
				t.Fatalf("fetch = %+v, want a session", r)
			}
			return len(r.Topics) == 0 || permitted(t, r.Topics[0].Partitions[0].ErrorCode, wire.TopicAuthorizationFailed)
		},
		"share session": func(t *testing.T, c *raw.Conn, n int32) bool {
			in := kmsg.NewPtrShareFetchRequest()
			if n == 0 {
				shareMember++
				in.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}
			}
			in.Version, in.GroupID, in.MemberID, in.ShareSessionEpoch = 1, new("open-queue"), new(fmt.Sprint(shareMember)), n
			in.MaxRecords, in.BatchSize = 1, 1
			r := raw.Do[*kmsg.ShareFetchResponse](c, in)
			if r.ErrorCode != 0 {
				t.Fatalf("share fetch = %+v, want a session", r)
			}
			// The group has no member, so the partition may have another error.
			return len(r.Topics) == 0 || wire.Code(r.Topics[0].Partitions[0].ErrorCode) != wire.TopicAuthorizationFailed
		},
		"pattern subscription": func(t *testing.T, c *raw.Conn, n int32) (assigned bool) {
			if n == 0 {
				memberEpoch = 0
			}
			// The second heartbeat confirms what the first has revoked.
			for range 2 {
				in := kmsg.NewPtrConsumerGroupHeartbeatRequest()
				in.Version, in.Group, in.MemberID, in.MemberEpoch = 1, fmt.Sprintf("open-%s", t.Name()), "m", memberEpoch
				in.RebalanceTimeoutMillis, in.SubscribedTopicRegex, in.Topics = 60_000, new("pa."), []kmsg.ConsumerGroupHeartbeatRequestTopic{}
				r := raw.Do[*kmsg.ConsumerGroupHeartbeatResponse](c, in)
				if r.ErrorCode != 0 {
					t.Fatalf("heartbeat = %+v, want no error", r)
				}
				memberEpoch, assigned = r.MemberEpoch, len(r.Assignment.Topics) > 0
			}
			return assigned
		},
		"rights that the UI shows": func(t *testing.T, c *raw.Conn, _ int32) bool {
			var rights acl.Operations
			fixture.Check(t, callOn(t, c, adminreq.RightsCommand, struct{}{}, &rights))
			return rights.Has(acl.Alter)
		},
		"names in the list of clients": func(t *testing.T, c *raw.Conn, _ int32) bool {
			raw.Do[*kmsg.DeleteTopicsResponse](c, &kmsg.DeleteTopicsRequest{TopicNames: []string{"pay"}}) // denied to all
			var reports []clients.Report
			fixture.Check(t, callOn(t, c, clients.ListCommand, clients.Selection{Failing: true}, &reports))
			return slices.ContainsFunc(reports, func(r clients.Report) bool {
				return slices.ContainsFunc(r.Failures, func(f clients.Failure) bool { return f.Resource == "pay" })
			})
		},
		"why": func(t *testing.T, c *raw.Conn, _ int32) bool {
			return callOn(t, c, "why", "pay", new([]string)) == nil
		},
	}
}

func TestALoginWithOtherGroupsReachesEveryDecision(t *testing.T) {
	t.Parallel()
	b := startGroupBroker(t, "group.coordinator.rebalance.protocols=classic,consumer,share", "offsets.topic.num.partitions=1")
	b.CreateTopic("pay", 1)
	b.CreateTopic("pay-idle", 1)
	raw.Coordinated(t, b.Bootstrap, "open-g")
	b.Run("acls add --allow-principal User:alice --operation Read --group open- --resource-pattern-type prefixed")
	b.Run("acls add --allow-principal User:alice --operation Describe --operation DescribeConfigs --cluster")
	fixture.Lacks(t, b.Succeeds("acls add --allow-principal Group:pay --operation Read --operation Write --topic pay --topic pay-idle"), "Warning")
	b.Run("acls add --allow-principal Group:pay --operation Alter --cluster")
	b.Succeeds("acls add --deny-principal Group:temps --operation All --topic pay --topic pay-idle", "binds only logins with an OAuth token")
	b.Run("acls add --deny-principal Group:temps --operation Alter --cluster")

	member, stranger, denied := []string{"other", "pay"}, []string{"other"}, []string{"pay", "temps"}
	for name, has := range probes(raw.TopicID(t, b.Bootstrap, "pay")) {
		for _, logins := range [][2][]string{{member, stranger}, {member, denied}, {member, nil}, {nil, member}, {denied, member}} {
			t.Run(fmt.Sprint(name, logins), func(t *testing.T) {
				c := raw.Dial(t, b.oauth)
				for n, groups := range logins {
					if got, want := has(t, b.logIn(t, c, groups...), int32(n)), slices.Equal(groups, member); got != want {
						t.Errorf("right of a login with the groups %q = %t, want %t", groups, got, want)
					}
				}
			})
		}
	}

	// The audit log has the person's name beside the principal.
	node := b.Node(1)
	real.Until(t, time.Minute, "the audit log names alice", func() bool {
		return slices.ContainsFunc(strings.Split(node.Output(), "\n"), func(line string) bool {
			return strings.Contains(line, "principal=User:alice") && strings.Contains(line, "name=alice@corp.test")
		})
	})
	fixture.Lacks(t, node.Output(), "has no effect")

	// The Deny is reported only once a broker ignores it.
	fixture.Lacks(t, b.Output("status --output json"), "group-deny-ignored")
	node.Stop()
	node.Properties = append(node.Properties, groupsClaim+"=")
	b.Start(node)
	b.Await("status --output json", "group-deny-ignored", "broker 1 ignores the ACLs")
	if r := raw.Do[*kmsg.ProduceResponse](b.member(t, member...), oneRecord("pay")); permitted(t, r.Topics[0].Partitions[0].ErrorCode, wire.TopicAuthorizationFailed) {
		t.Error("without the property, a group's Allow applied; want it to match nobody")
	}
	b.Run("acls remove --deny-principal Group:temps --operation All --topic pay --topic pay-idle --force")
	b.Run("acls remove --deny-principal Group:temps --operation Alter --cluster --force")
	b.AwaitGone("status --output json", "group-deny-ignored")
}

//problem:causes group-deny-ignored needs an authorizer
func TestStatusNamesABrokerThatIgnoresAGroupsDeny(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
	c.Run("acls add --allow-principal Group:pay --operation Read --topic pay")
	fixture.Lacks(t, c.Output("status --output json"), "group-deny-ignored")

	c.Run("acls add --deny-principal Group:temps --operation Read --topic pay")
	c.Await("status --output json", "group-deny-ignored", "broker 1 ignores the ACLs")
}

func TestTheListOfClientsStopsTakingAFormerMemberForABroker(t *testing.T) {
	t.Parallel()
	b := startGroupBroker(t)
	b.Run("acls add --allow-principal Group:brokers --operation ClusterAction --cluster")

	c, admin := raw.Dial(t, b.oauth), raw.Dial(t, b.Bootstrap)
	asBroker := kmsg.NewRequestFormatter(kmsg.FormatterClientID("7"))
	for _, group := range []string{"brokers", "other"} {
		handshake, login := b.loginRequests(group)
		for _, request := range []kmsg.Request{handshake, login, &kmsg.MetadataRequest{}} {
			c.Send(asBroker.AppendRequest(nil, request, 1))
			must(c.Read(request, 1, time.Minute))
		}

		var reports []clients.Report
		fixture.Check(t, callOn(t, admin, clients.ListCommand, clients.Selection{}, &reports))
		reports = slices.DeleteFunc(reports, func(r clients.Report) bool { return r.Principal != "User:alice" || r.Connections == 0 })
		if want := group == "brokers"; len(reports) != 1 || reports[0].Broker != want {
			t.Errorf("connections of a member of %s = %+v, want one with Broker = %t", group, reports, want)
		}
	}
}

func TestApplyAndExportTakeGroups(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
	file := filepath.Join(t.TempDir(), "acls.yaml")
	fixture.Check(t, os.WriteFile(file, []byte(`acls:
  - {principal: "Group:/eu/pay team", resource: {type: topic, name: pay}, operations: [read]}
  - {principal: "Group:temps", type: deny, resource: {type: topic, name: pay}, operations: [read]}
  - {principal: "group:ops", resource: {type: topic, name: pay}, operations: [read]}
`), 0o600))
	c.Succeeds("apply "+file, "binds only logins with an OAuth token", "it is spelled Group:ops")
	c.Succeeds("acls list", "principal=Group:/eu/pay team", "principal=Group:temps")

	exported := c.Run("export")
	fixture.Contains(t, exported, "Group:/eu/pay team", "Group:temps")
	fixture.Check(t, os.WriteFile(file, []byte(exported), 0o600))
	fixture.Lacks(t, c.Succeeds("apply --prune "+file), "Group:temps", "binds only")

	c.Succeeds("acls add --allow-principal Group:* --operation Read --topic pay", "* is not a wildcard in Group:*")
}

//tier:release runs a cluster to check a report
func TestAnACLForAGroupGetsNoWarningWhereABrokerHasTheClaim(t *testing.T) {
	t.Parallel()
	for _, properties := range [][]string{nil, {groupsClaim + "=", "listener.name.oauth." + groupsClaim + "=groups"}} {
		b := startGroupBroker(t, properties...)
		fixture.Lacks(t, b.Succeeds("acls add --allow-principal Group:ops --operation Read --topic pay"), "Warning")
	}
}

//tier:release runs a cluster to check a report
func TestAnACLForAGroupGetsAWarningOnlyIfTheClaimIsKnownToBeMissing(t *testing.T) {
	t.Parallel()
	const add = "acls add --allow-principal Group:ops --operation Read --topic pay"
	b := startGroupBroker(t, groupsClaim+"=", "super.users=User:nobody", "allow.everyone.if.no.acl.found=true")
	b.Succeeds(add, "grants nothing until")

	// The cluster's first ACL leaves this client without DescribeConfigs.
	b.Succeeds("acls add --allow-principal User:ANONYMOUS --operation Alter --cluster --force")
	b.Await("acls list", "operation=ALTER")
	fixture.Lacks(t, b.Succeeds(add), "grants nothing until")
}

func TestAMemberOfAGroupCannotProlongADelegationToken(t *testing.T) {
	t.Parallel()
	b := startGroupBroker(t)
	create := &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: -1}
	c := b.member(t)
	token := raw.Do[*kmsg.CreateDelegationTokenResponse](c, create)
	if token.ErrorCode != 0 {
		t.Fatalf("creating a token without groups = %v, want NONE", wire.Code(token.ErrorCode))
	}

	b.logIn(t, c, "any")
	expire := func(period int64) int16 {
		return raw.Do[*kmsg.ExpireDelegationTokenResponse](c, &kmsg.ExpireDelegationTokenRequest{HMAC: token.HMAC, ExpiryPeriodMillis: period}).ErrorCode
	}
	for action, code := range map[string]int16{
		"creating a token":        raw.Do[*kmsg.CreateDelegationTokenResponse](c, create).ErrorCode,
		"renewing it":             raw.Do[*kmsg.RenewDelegationTokenResponse](c, &kmsg.RenewDelegationTokenRequest{HMAC: token.HMAC, RenewTimeMillis: -1}).ErrorCode,
		"expiring it in two days": expire((48 * time.Hour).Milliseconds()),
	} {
		if wire.Code(code) != wire.DelegationTokenRequestNotAllowed {
			t.Errorf("%s as a member = %v, want DELEGATION_TOKEN_REQUEST_NOT_ALLOWED", action, wire.Code(code))
		}
	}
	if code := expire(-1); code != 0 {
		t.Errorf("expiring it at once as a member = %v, want NONE", wire.Code(code))
	}
}

func TestJavaAndLibrdkafkaGetAGroupsRightsThroughClientCredentials(t *testing.T) {
	t.Parallel()
	b := startGroupBroker(t)
	b.provider.SetGroups("shop", "payments")
	b.provider.SetGroups("blog", "writers")
	b.CreateTopic("orders", 2)
	b.Run("acls add --allow-principal Group:payments --producer --topic orders")

	common := []string{"bootstrap.servers=" + b.oauth, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER",
		"sasl.oauthbearer.token.endpoint.url=" + b.provider.URL + "/token"}
	librdkafka := func(id string) []string {
		return slices.Concat([]string{"orders"}, common,
			[]string{"sasl.oauthbearer.method=oidc", "sasl.oauthbearer.client.id=" + id, "sasl.oauthbearer.client.secret=" + secretMark + id})
	}
	java := writeLines(t, append(common, "sasl.login.callback.handler.class="+oauthHandler, "sasl.jaas.config="+oauthEntry("shop"))...)
	real.Run(t, 3*time.Minute, real.Java(t, "3.9.1", "testdata/Produce.java", "orders", java))
	real.Run(t, 3*time.Minute, real.Python(t, "testdata/librdkafka.py", librdkafka("shop")...))

	_, said, err := real.Try(t, 3*time.Minute, real.Python(t, "testdata/librdkafka.py", librdkafka("blog")...))
	if err == nil || !strings.Contains(said, "TOPIC_AUTHORIZATION_FAILED") {
		t.Errorf("a client of another group: error = %v, want TOPIC_AUTHORIZATION_FAILED in:\n%s", err, said)
	}
	if _, end, err := b.Bounds("orders", 1); end != 2 || err != nil {
		t.Errorf("end offset = %d, %v; want 2, a record from each member", end, err)
	}
}
