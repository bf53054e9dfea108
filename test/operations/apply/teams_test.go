//go:build interop

package apply

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

// The members of shop are users with passwords, and those of pay are groups of an identity provider.
const twoTeams = `
users:
  - {name: shop-app, password: secret}
  - {name: shop-ci, password: secret}
teams:
  - name: shop
    limits: &limits {min.replicas: 3, max.partitions: 4, max.retention.ms: 30d, max.total.partitions: 20, max.total.bytes: 100GiB}
    quotas: {producerByteRate: 10MiB}
    applications: [User:shop-app]
    deployers: [User:shop-ci]
    streams: [shop.tally]
  - {name: pay, limits: *limits, applications: [Group:pay-app], deployers: [Group:pay-ci], streams: [pay.tally]}
  - {name: default, limits: {max.total.partitions: 0}}
`

// teamFile is what a team deploys. TEAM stands for its name.
const teamFile = `
topics:
  - name: TEAM.orders
    partitions: 1
    config: {retention.bytes: 64MiB, confluent.value.schema.validation: true, schema.validation.level: payload}
  - {name: TEAM.jobs, partitions: 1, config: &small {retention.bytes: 64MiB}}
  - {name: TEAM.counts, partitions: 1, config: *small}
  - {name: dlq.TEAM.workers, partitions: 1, config: {errors.deadletterqueue.group.enable: true}}
groups:
  - name: TEAM.workers
    config: {errors.deadletterqueue.topic.name: dlq.TEAM.workers, errors.deadletterqueue.copy.record.enable: true}
schemas:
  - subject: TEAM.orders-value
    schema: '{"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}]}'
`

// member is a login, in the form that each kind of client takes.
type member struct {
	fixture.User
	properties   []string
	user, secret string // a token has no user
}

type team struct {
	name                  string
	application, deployer member
}

// startTeams returns a cluster from init with single sign-on, once its admin has applied twoTeams.
func startTeams(t *testing.T) (*fixture.Secured, []team) {
	const (
		oauthPackage = "org.apache.kafka.common.security.oauthbearer."
		scramModule  = "org.apache.kafka.common.security.scram.ScramLoginModule"
	)
	provider := real.StartOAuthProvider(t)
	c := fixture.Init(t, 3, fixture.With(real.PatientPeers, "group.initial.rebalance.delay.ms=0",
		"listener.name.client.sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER",
		"listener.name.client.oauthbearer.sasl.jaas.config="+oauthPackage+"OAuthBearerLoginModule required;",
		"listener.name.client.oauthbearer.sasl.server.callback.handler.class="+config.OAuthValidatorClass,
		"sasl.oauthbearer.jwks.endpoint.url="+provider.URL+"/keys", "sasl.oauthbearer.expected.issuer="+provider.URL,
		"sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.groups.claim.name=groups"))
	c.Run("apply " + file(t, twoTeams))

	secure := []string{"security.protocol=SASL_SSL", "ssl.truststore.type=PEM", "ssl.truststore.location=" + filepath.Join(c.Out, "ca.pem")}
	withPassword := func(user string) member {
		login := []string{"sasl.mechanism=SCRAM-SHA-512", fmt.Sprintf(`sasl.jaas.config=%s required username=%q password="secret";`, scramModule, user)}
		return member{c.Login(user, "secret"), slices.Concat(secure, login), user, "secret"}
	}
	inGroup := func(group string) member {
		id := "member-of-" + group
		provider.SetGroups(id, group)
		properties := slices.Concat(secure, []string{
			"sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url=" + provider.URL + "/token",
			"sasl.login.callback.handler.class=" + oauthPackage + "OAuthBearerLoginCallbackHandler",
			fmt.Sprintf(`sasl.jaas.config=%sOAuthBearerLoginModule required clientId=%q clientSecret="secret-of-%[2]s";`, oauthPackage, id),
		})
		token := provider.Token(jwt.SigningMethodRS256, jwt.MapClaims{"sub": id, "groups": []string{group}})
		return member{c.As(properties, kgo.Dialer(c.DialTLS), kgo.SASL(oauth.Auth{Token: token}.AsMechanism())), properties, "", token}
	}

	teams := []team{{"shop", withPassword("shop-app"), withPassword("shop-ci")}, {"pay", inGroup("pay-app"), inGroup("pay-ci")}}
	for _, team := range teams {
		// A broker may learn of the new users and ACLs after the one that apply has asked.
		for _, n := range c.Nodes {
			team.deployer.Via(n).Await("apply --dry-run "+file(t, "topics: [{name: "+team.name+".x, config: {retention.bytes: 1GiB}}]"), "1 change planned")
		}
		team.deployer.Run("apply " + file(t, strings.ReplaceAll(teamFile, "TEAM", team.name)))
	}
	return c, teams
}

func TestTeamsWorkFromFilesWithOnlyTheRightsOfTheirRoles(t *testing.T) {
	t.Parallel()
	c, teams := startTeams(t)
	for i, team := range teams {
		app, name := team.application, team.name
		real.Run(t, 3*time.Minute, real.Python(t, "testdata/serializer.py",
			"https://"+c.Node(1).Registry, c.Bootstrap, filepath.Join(c.Out, "ca.pem"), name+".orders", app.user, app.secret))
		app.Succeeds(fmt.Sprintf("consume %s.orders --group %[1]s.billing --max-messages 2", name), "apple", "pear")
		app.AwaitCommitted(name+".billing", name+".orders", 2)
		failAndReplayAJob(t, team)

		team.deployer.Fails("consume "+name+".orders --last 1", "authoriz")
		app.Fails("consume "+teams[1-i].name+".orders --last 1", "authoriz")
		team.deployer.Fails("apply "+file(t, "topics: [{name: "+name+".wide, partitions: 5, replicationFactor: 2}]"),
			"team "+name, "(min.replicas)", "(max.partitions)", "(max.total.bytes)", "Nothing was changed.")
		team.deployer.Succeeds("apply --check "+file(t, strings.ReplaceAll(teamFile, "TEAM", name)), noChanges)
		fixture.Lacks(t, team.deployer.Succeeds("export --only topics,schemas", name+".jobs", name+".orders-value"), teams[1-i].name+".")
	}

	exported := c.Run("export")
	fixture.Contains(t, exported, "teams: - name: default", "name: shop prefixes: [shop.]", "principal: Group:pay-ci")
	c.Succeeds("apply --check --prune "+file(t, exported), noChanges)
}

func failAndReplayAJob(t *testing.T, team team) {
	app, group, jobs := team.application, team.name+".workers", team.name+".jobs"
	take := func(status kgo.AckStatus) {
		worker := app.Client(kgo.ShareGroup(group), kgo.ConsumeTopics(jobs), kgo.FetchMaxWait(10*time.Millisecond))
		defer worker.Close()
		ctx := app.Context()
		fetches := worker.PollRecords(ctx, 1)
		fixture.Check(t, fetches.Err())
		job := fetches.Records()[0]
		fixture.Equal(t, []string{string(job.Value)}, "ship")
		job.Ack(status)
		fixture.Check(t, worker.FlushAcks(ctx))
	}

	app.Send(app.Client(), jobs, 0, "key=ship")
	take(kgo.AckReject)
	app.Await("share-groups describe "+group, "(to replay: 1)")
	app.Succeeds("share-groups replay "+group, "Sent 1 dead")
	take(kgo.AckAccept)
	app.Await("share-groups describe "+group, "Waiting: 0. In flight: 0.", "(to replay: 0)")
}

//tier:release starts two JVMs, and CI covers the same roles with other clients
func TestTeamsRunExactlyOnceStreamsWithOnlyTheRightsOfTheirRoles(t *testing.T) {
	t.Parallel()
	classPath, class := real.Compiled(t, real.Streams(t), "testdata/Tally.java")
	c, teams := startTeams(t)
	for _, team := range teams {
		app, name := team.application, team.name
		settings := fixture.PropertiesFile(t, slices.Concat(app.properties,
			[]string{"bootstrap.servers=" + c.Bootstrap, "application.id=" + name + ".tally", "state.dir=" + t.TempDir()})...)
		streams := real.Start(t, "streams", real.QuickJava("256m", real.Log4j(t), "-cp", classPath, class, settings, name+".jobs", name+".counts"))

		producer := app.Client()
		app.Send(producer, name+".jobs", 0, "a=pack", "b=ship", "c=ship")
		app.Await("consume "+name+".counts --last 1 --isolation-level read_committed --property print.key=true", "ship 2")

		// Streams empties its repartition topic only when it commits further work.
		app.Eventually(func() error {
			app.Send(producer, name+".jobs", 0, "d=more")
			start, _, err := app.Bounds(name+".tally-values-repartition", 0)
			if err == nil && start == 0 {
				err = fmt.Errorf("start offset of the repartition topic = 0, want more")
			}
			return err
		})
		streams.Kill()
	}
	fixture.Lacks(t, c.Succeeds("apply --check "+file(t, twoTeams), "team shop has topics that no file declares: shop.counts, shop.jobs, shop.orders"), "tally")
}

func TestChangesOfATeam(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(withACLs...))
	c.Run("apply " + file(t, "teams: [{name: default, limits: {max.total.partitions: 0}}]"))

	// The limits that brokers have would reject the topic.
	first := file(t, `
teams: [{name: shop, prefixes: [shop., old.], contact: "007", limits: {max.partitions: 2}, applications: [User:a, User:b], streams: [shop.x]}]
topics: [{name: shop.orders, partitions: 2}]`)
	c.Succeeds("apply --dry-run "+first, "configure teams", "by the limits before this run", "only once those are set")
	c.Exits(1, "apply --check "+first, "create topic shop.orders", "Nothing was changed.")
	c.Fails("apply "+first+" "+file(t, "topics: [{name: stray}]"), "no team's prefix", "Nothing was changed.")
	fixture.Lacks(t, c.Succeeds("apply "+first), "Note")
	c.Succeeds("apply --check --prune "+first, noChanges)

	// The new limits stop the rest of the run.
	c.Fails("apply "+file(t, `
teams: [{name: shop, prefixes: [shop., old.], limits: {max.partitions: 1}}]
topics: [{name: shop.fine, partitions: 1}, {name: shop.wide, partitions: 2}]`), "at most 1 partition", "1 change made before the failure")
	fixture.Lacks(t, c.Run("topics list"), "shop.fine")

	c.Run("acls add --allow-principal User:outsider --operation Read --topic shop. --resource-pattern-type prefixed")
	c.Fails("apply "+file(t, "teams: [{name: shop}]"), "User:b has a role on a prefix", "Nothing was changed.")
	c.Run("apply --prune " + file(t, "teams: [{name: shop, prefixes: [shop., old.], applications: [User:a]}]"))
	c.Succeeds("apply --prune "+file(t, "teams: [{name: shop, applications: [User:a]}]"), "no file declares: shop.orders")
	exported := c.Run("export")
	fixture.Contains(t, exported, "User:a", "User:outsider", "max.total.partitions: 0")
	fixture.Lacks(t, exported, "User:b", "old.", "shop.x-", "contact", "max.partitions")
}

func TestACheckFailsUntilItsCommandsHaveRemovedWhatFormerMembersKeep(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(withACLs...))
	c.Run("apply " + file(t, "teams: [{name: shop, applications: [User:stays, User:left], streams: [shop.x]}, {name: pay, readers: [User:removed]}]"))
	c.Run("acls --remove --force --allow-principal User:left --topic shop. --resource-pattern-type prefixed --operation Write")

	next := file(t, "teams: [{name: shop, applications: [User:stays], streams: [shop.x]}]")
	c.Run("apply --prune " + next)
	said := c.Exits(1, "apply --check "+next, "User:left", "User:removed")
	fixture.Lacks(t, said, noChanges, "User:stays")

	for _, command := range regexp.MustCompile(`barnabas (acls --remove .*) --bootstrap-server`).FindAllStringSubmatch(said, -1) {
		c.Run(command[1])
	}
	c.Succeeds("apply --check "+next, noChanges)
	fixture.Lacks(t, c.Succeeds("acls --list", "User:stays"), "User:left", "User:removed")
}

//tier:release needs release 0.12.0
func TestABrokerThatWouldIgnoreATeamGetsNone(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.OfRelease(real.Release0_12))
	c.Fails("apply "+file(t, "teams: [{name: shop}]"), "0.13.0 or later on every broker", "Nothing was changed.")
}

//tier:release runs a cluster for a rarer case of a command
func TestTopicsOfTheDefaultSizeAreSplitAmongRequests(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "num.partitions=4000")
	c.Succeeds("apply --dry-run "+file(t, "topics: [{name: a}, {name: b}, {name: c}, {name: d, partitions: 9000}, {name: e, partitions: 9000}]"), "5 changes planned")
	c.Fails("apply --dry-run "+file(t, "topics: [{name: a}, {name: huge, partitions: 100000}]"), "cannot create topic huge")
}
