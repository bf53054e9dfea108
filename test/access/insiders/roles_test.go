//go:build interop

package insiders

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const twoTeams = `
teams:
  - name: shop
    limits: {min.replicas: 1, max.partitions: 4, max.retention.ms: 3d, max.total.partitions: 5, max.total.bytes: 50GiB}
    quotas: {producerByteRate: 10MiB, consumerByteRate: 20MiB, requestPercentage: 150, controllerMutationRate: 7}
    applications: [User:shop-app]
    deployers: [User:shop-ci]
    readers: [User:shop-eye]
  - name: bank
    quotas: {producerByteRate: 3MiB}
    applications: [User:bank-app]
`

// startWithRoles returns a cluster with twoTeams, and a login for each of their members and of the other users.
func startWithRoles(t *testing.T, others ...string) (*fixture.Secured, map[string]fixture.User) {
	c := fixture.Init(t, 1, fixture.With("history.interval.ms=200"))
	users := map[string]fixture.User{}
	for _, name := range append(others, "shop-app", "shop-ci", "shop-eye", "bank-app") {
		c.Run(fmt.Sprintf("configs alter --user %s --add-config SCRAM-SHA-512=[password=%s]", name, password))
		users[name] = c.Login(name, password)
	}

	file := filepath.Join(t.TempDir(), "teams.yaml")
	fixture.Check(t, os.WriteFile(file, []byte(twoTeams), 0o600))
	c.Run("apply " + file)
	users["shop-eye"].Await("teams list", "User:shop-app may write")
	users["bank-app"].Await("teams list", "User:bank-app may write")
	return c, users
}

// problemsOf returns what the web UI's overview gets. The status command needs rights on the cluster.
func problemsOf(t *testing.T, u fixture.User) string {
	report, err := survey.Fetch(t.Context(), u.Client())
	fixture.Check(t, err)
	return fmt.Sprintf("%+v", report.Findings)
}

func TestOnlyATeamSeesItsLimitsItsQuotasAndItsExcess(t *testing.T) {
	t.Parallel()
	c, users := startWithRoles(t, "auditor")
	c.Run("configs set --user feeder producer_byte_rate=1000")
	c.Run("acls add --allow-principal User:feeder --operation Write --topic shop. --resource-pattern-type prefixed")
	c.Run("acls add --allow-principal User:auditor --operation Describe --cluster")
	c.Run("topics create shop.orders --partitions 4 --config retention.ms=1d --config retention.bytes=1GiB")
	c.Run("configs set --broker-defaults team.shop.max.total.partitions=3 team.shop.max.partitions=2")

	const excess = "team shop has 4 partitions of 3"
	for _, name := range []string{"shop-app", "shop-ci", "shop-eye"} {
		users[name].Await("events", excess)
		fixture.Contains(t, problemsOf(t, users[name]), excess, "topic shop.orders is beyond the limits")
		listed := users[name].Succeeds("teams list", "4 of 3", "of 50.0 GiB", "at least 1 replica", "at most 2 partitions", "259200000 (3 d)",
			"needs a retention.bytes", "may write 10.0 MiB/s", "may read 20.0 MiB/s", "150% of a thread", "7 partitions a second")
		fixture.Lacks(t, listed, "bank", "feeder") // which writes to the team's topics from outside
	}

	for _, line := range []string{"teams list", "teams list -o json", "events", "events --all -o json"} {
		fixture.Lacks(t, users["bank-app"].Succeeds(line), "shop", "team-over-limit")
	}
	fixture.Lacks(t, problemsOf(t, users["bank-app"]), "shop", "team-over-limit")

	// Quotas need DescribeConfigs on the cluster from whoever is no insider.
	fixture.Lacks(t, users["auditor"].Await("teams list", "shop", "bank"), "User:")
	c.Succeeds("teams list", "User:shop-app may write", "User:bank-app may write")
}

func TestADeployerStartsAQueueWithinTheLimitsButMovesNone(t *testing.T) {
	t.Parallel()
	c, users := startWithRoles(t)
	const create = "share-groups create shop.workers --topic shop.jobs "
	const bounded = " --config retention.ms=1d --config retention.bytes=1GiB"
	deployer := users["shop-ci"]
	c.Run("topics create shop.other --partitions 1" + bounded)

	deployer.Fails(create+"-p 1", "(max.retention.ms)", "needs a retention.bytes")
	deployer.Fails(create+"-p 4 --dry-run"+bounded, "Cannot create topic dlq.shop.workers", "(max.total.partitions)")
	deployer.Fails(create+"-p 4"+bounded, "(max.total.partitions)")
	deployer.Fails(create+"-p 1 --delay 2d"+bounded, "does not outlast the delay")
	fixture.Lacks(t, c.Run("topics list"), "shop.jobs", "dlq.")

	fixture.Lacks(t, deployer.Succeeds(create+"-p 2"+bounded, "retention.bytes=1073741824 and retention.ms=86400000"), "Warning")
	deployer.Succeeds(create+"--config retention.bytes=2GiB", "exists and keeps its retention.bytes")
	users["shop-eye"].Succeeds("share-groups list", "shop.workers")
	users["shop-eye"].Succeeds("share-groups describe shop.workers", "shop.jobs")
	fixture.Lacks(t, users["bank-app"].Succeeds("share-groups list"), "shop")

	c.Run("topics create bank.cards")
	c.Run("acls add --allow-principal User:shop-ci --operation Describe --topic bank.cards")
	deployer.Await("topics list", "bank.cards")
	for _, attempt := range []struct {
		name, user, group, topic string
		isTagged                 bool
		offset                   int64
	}{
		{"a deployer moves a group that has begun", "shop-ci", "shop.workers", "shop.jobs", true, 0},
		{"a deployer starts a group after the oldest job", "shop-ci", "shop.new", "shop.other", true, 9},
		{"a deployer sends Kafka's request", "shop-ci", "shop.new", "shop.other", false, 0},
		{"a deployer names another team's topic", "shop-ci", "shop.new", "bank.cards", true, 0},
		{"a deployer names another team's group", "shop-ci", "bank.new", "shop.other", true, 0},
		{"a reader starts a group", "shop-eye", "shop.new", "shop.other", true, 0},
		{"another team starts a group", "bank-app", "shop.new", "shop.other", true, 0},
	} {
		request := kmsg.AlterShareGroupOffsetsRequest{GroupID: attempt.group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: attempt.topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: attempt.offset}}},
		}}
		if attempt.isTagged {
			request.UnknownTags.Set(wire.FirstStartTag, nil)
		}
		response, err := request.RequestWith(t.Context(), users[attempt.user].Client().Broker(1))
		fixture.Check(t, err)
		if err := kerr.ErrorForCode(response.ErrorCode); !errors.Is(err, kerr.GroupAuthorizationFailed) {
			t.Errorf("%s: result = %v, want GROUP_AUTHORIZATION_FAILED", attempt.name, err)
		}
	}
	fixture.Lacks(t, c.Run("share-groups list"), ".new")

	c.Produce("shop.other", "a=1", "b=2", "c=3")
	c.DeleteRecords("shop.other", 0, 2)
	fixture.Lacks(t, deployer.Succeeds("share-groups create shop.late --topic shop.other"), "until a worker has joined")
	users["shop-eye"].Succeeds("share-groups describe shop.late", "shop.other")
}

func TestADryRunOfSeveralTopicsCountsThemTogether(t *testing.T) {
	t.Parallel()
	c, users := startWithRoles(t)
	const options = " --partitions 3 --config retention.ms=1d --config retention.bytes=1GiB --dry-run"
	users["shop-ci"].Fails("topics create shop.a shop.b"+options, "create topic shop.a", "Creating topic shop.b failed", "(max.total.partitions)")

	// These are too many for one request, but the command creates them one by one.
	c.Succeeds("topics create a b --partitions 6000 --dry-run", "create topic a", "create topic b")
}
