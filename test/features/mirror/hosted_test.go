//go:build interop

package mirror

import (
	"fmt"
	"maps"
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// oldAPIs returns the APIs of a source without topic ids.
func oldAPIs(changes map[kmsg.Key]int16, missing ...kmsg.Key) map[kmsg.Key]int16 {
	versions := map[kmsg.Key]int16{
		kmsg.Metadata: 8, kmsg.Fetch: 11, kmsg.ListOffsets: 4, kmsg.FindCoordinator: 2, kmsg.OffsetFetch: 5,
		kmsg.ListGroups: 2, kmsg.DescribeGroups: 4, kmsg.DescribeConfigs: 2,
	}
	maps.Copy(versions, changes)
	for _, key := range missing {
		delete(versions, key)
	}
	return versions
}

func settings(text string) map[string]string {
	all := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		all[key] = value
	}
	return all
}

//tier:release runs a cluster for a rarer case
func TestFromHostedSources(t *testing.T) {
	t.Parallel()
	cases := map[string]struct {
		vendor
		configs, notes []string
	}{
		"redpanda": {
			vendor{versions: oldAPIs(nil),
				defaults: settings("cleanup.policy=compact,delete retention.ms=604800000 retention.bytes=18446744073709551615 " +
					"delete.retention.ms=-1 redpanda.remote.read=false"),
				overrides: settings("compression.type=none redpanda.remote.write=true min.cleanable.dirty.ratio=-1")},
			[]string{"retention.ms=604800000", "delete.retention.ms=9223372036854775807", "compression.type=uncompressed"},
			[]string{"redpanda.remote.write is not copied", "compression.type=none is copied as uncompressed", "min.cleanable.dirty.ratio"},
		},
		"eventhubs": {
			vendor{versions: oldAPIs(map[kmsg.Key]int16{kmsg.Metadata: 5, kmsg.Fetch: 6, kmsg.ListOffsets: 2, kmsg.OffsetFetch: 3}),
				defaults: settings("cleanup.policy=Delete retention.ms=3600000 message.timestamp.type=LogAppend")},
			[]string{"cleanup.policy=delete", "retention.ms=3600000", "message.timestamp.type=LogAppendTime"},
			[]string{"cleanup.policy=Delete is copied as delete"},
		},
		"confluent": {
			vendor{versions: oldAPIs(map[kmsg.Key]int16{kmsg.Metadata: 12, kmsg.Fetch: 15, kmsg.ListGroups: 4}),
				defaults: settings("cleanup.policy=delete retention.ms=604800000 retention.bytes=-1 max.message.bytes=2097164 " +
					"max.compaction.lag.ms=9223372036854775807 confluent.value.schema.validation=false"),
				overrides: settings("segment.bytes=104857600 confluent.key.schema.validation=true")},
			[]string{"retention.ms=604800000", "max.message.bytes=2097164", "segment.bytes=104857600"},
			[]string{"confluent.key.schema.validation is not copied"},
		},
		"undescribed": {
			vendor{versions: oldAPIs(nil, kmsg.DescribeConfigs)},
			[]string{"retention.ms=-1"},
			[]string{"does not describe retention.ms"},
		},
	}
	from, source := single(t)
	fronts := map[string]*front{}
	for name, c := range cases {
		fronts[name] = startFront(t, c.vendor, source.Addr)
	}
	withoutGroups := startFront(t, vendor{versions: oldAPIs(nil, kmsg.ListGroups, kmsg.DescribeGroups)}, source.Addr)
	to, _ := single(t)
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, to := from.In(t), to.In(t)
			from.CreateTopic(name, 1)
			writeBatches(from, name, "a=1", "b=2", "c=3")
			fixture.Check(t, trim(from, name, 1))
			member := from.Client(kgo.ConsumerGroup(name+"-reader"), kgo.ConsumeTopics(name))
			fixture.Check(t, member.PollFetches(from.Context()).Err())
			commit(from, name, name, 2)
			to.Succeeds(fmt.Sprintf("mirror create --name %s --topics %[1]s --source %s", name, fronts[name].address), c.notes...)
			to.Await("topics --describe --topic "+name, c.configs...)
			to.Await("mirror promote --quiet-period 1ms --timeout 1ms --name "+name, "still consumes "+name)
			member.Close()
			promoteLink(to, name)
			awaitValues(to, name, "b=2 c=3")
			to.AwaitCommitted(name, name, 2)
		})
	}
	from.CreateTopic("groupless", 1)
	writeBatches(from, "groupless", "a")
	to.Succeeds("mirror create --name groupless --topics groupless --source "+withoutGroups.address.String(), "the link sees none")
	promoteLink(to, "groupless")
	awaitValues(to, "groupless", "a")
}

// withAWSKeys gives a node the front's keys in its environment. It thus never asks for those of a role.
func withAWSKeys(_ testing.TB, n *fixture.Node) {
	n.In = func(cmd *exec.Cmd) *exec.Cmd {
		cmd.Env = append(cmd.Environ(), "AWS_REGION="+region, "AWS_ACCESS_KEY_ID="+accessKey,
			"AWS_SECRET_ACCESS_KEY="+secretKey, "AWS_SESSION_TOKEN=")
		return cmd
	}
}

//tier:release runs a cluster for a rarer case
func TestFromMSKWithIAM(t *testing.T) {
	t.Parallel()
	from, source := single(t)
	// kgo takes an API for missing only if the broker lists Produce.
	apis := map[kmsg.Key]int16{kmsg.Produce: 9, kmsg.Metadata: 12, kmsg.Fetch: 15, kmsg.SASLHandshake: 1, kmsg.SASLAuthenticate: 1}
	msk := startFront(t, vendor{
		iam:       true,
		versions:  oldAPIs(apis),
		defaults:  settings("cleanup.policy=delete retention.ms=604800000 retention.bytes=268435456000"),
		overrides: settings("remote.storage.enable=true remote.log.msk.disable.policy=Delete"),
	}, source.Addr)
	standby := fixture.Start(t, 1, withAWSKeys)
	to := connect(t, standby.Bootstrap)
	create := func(name, options string) string {
		file := fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=AWS_MSK_IAM",
			"sasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler",
			"sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required "+options+";")
		return fmt.Sprintf("mirror create --name %s --topics %[1]s --source %s --source-config %s", name, msk.address, file)
	}
	keys := func(secret string) string {
		return fmt.Sprintf("awsAccessKeyId=%q awsSecretAccessKey=%q", accessKey, secret)
	}
	for _, name := range []string{"keys", "role"} {
		from.CreateTopic(name, 1)
		writeBatches(from, name, "a")
	}
	to.Fails(create("role", ""), "mirror.aws.role.enable")
	to.Fails(create("role", `awsRoleArn="other"`), "cannot use the option awsRoleArn")
	to.Fails(create("keys", keys(secretKey)), "in clear text", "password.encoder.secret")
	restartWith := func(property string) {
		node := standby.Node(1)
		node.Stop()
		node.Properties = append(node.Properties, property)
		standby.Start(node)
	}
	restartWith(encoderSecret)
	to.Fails(create("keys", keys("wrong")), "Access denied")
	fixture.Check(t, expect("logins", msk.logins.Load(), 0))

	for _, options := range []string{keys(secretKey), ""} {
		export := fixture.UserOf(t, msk.address.String()).As([]string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=AWS_MSK_IAM",
			"sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required " + options + ";"}).Command("export --only topics")
		export.Env = append(export.Environ(), "AWS_REGION="+region)
		if options == "" {
			export.Env = append(export.Env, "AWS_ACCESS_KEY_ID="+accessKey, "AWS_SECRET_ACCESS_KEY="+secretKey, "AWS_SESSION_TOKEN=")
		}
		fixture.Contains(t, real.Run(t, time.Minute, export), "name: keys")
	}

	to.Succeeds(create("keys", keys(secretKey)), "remote.log.msk.disable.policy is not copied")
	awaitValues(to, "keys", "a")
	first := msk.logins.Load()
	to.Eventually(func() error { return expect("sessions have expired", msk.logins.Load() > first+6, true) })
	writeBatches(from, "keys", "b")
	promoteLink(to, "keys")
	awaitValues(to, "keys", "a b")

	restartWith("mirror.aws.role.enable=true")
	to.Succeeds(create("role", ""))
	awaitValues(to, "role", "a")
}
