//go:build interop

package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"barnabas/barnabastest"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var compactedTopic = []barnabastest.Option{
	barnabastest.WithTopic("_schemas", 1), barnabastest.WithTopicConfig("_schemas", "cleanup.policy", "compact"),
}

// produce writes lines of the form KEY => VALUE, as another registry would.
func produce(t testing.TB, client *kgo.Client, lines string) {
	t.Helper()
	var records []*kgo.Record
	for line := range strings.Lines(expand(strings.TrimSpace(lines))) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " => ")
		records = append(records, &kgo.Record{Topic: "_schemas", Key: []byte(key)})
		if value != "null" {
			records[len(records)-1].Value = []byte(value)
		}
	}
	must(t, client.ProduceSync(t.Context(), records...).FirstErr())
}

// written returns the records from an offset on, in the form that produce takes.
func written(t *testing.T, addrs []string, from int64) (lines []string) {
	t.Helper()
	client := kafka(t, addrs, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"_schemas": {0: kgo.NewOffset().At(from)}}))
	ends, err := kadm.NewClient(client).ListEndOffsets(t.Context(), "_schemas")
	must(t, err)
	for int64(len(lines)) < ends["_schemas"][0].Offset-from {
		fetches := client.PollFetches(t.Context())
		must(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Value == nil {
				r.Value = []byte("null")
			}
			lines = append(lines, fmt.Sprintf("%s => %s", r.Key, r.Value))
		})
	}
	return lines
}

// No other registry installs here, so these records follow the documented format.
const foreignRecords = `
	{"keytype":"NOOP","magic":0} => null
	{"keytype":"CONFIG","subject":null,"magic":0} => {"compatibilityLevel":"FULL"}
	{"keytype":"SCHEMA","subject":"a","version":1,"magic":1} => {"subject":"a","version":1,"id":7,"schema":<a>,"deleted":false,"future":[1]}
	{"subject":"old","version":1,"magic":1,"keytype":"SCHEMA"} => {"deleted":false,"id":8,"schema":«{"type": "string"}»,"subject":"old","version":1}
	{"keytype":"SCHEMA","subject":"json","version":1,"magic":1} => {"subject":"json","version":1,"id":9,"schemaType":"JSON","schema":«{"minLength":1,"type":"string"}»,"deleted":false}
	{"keytype":"SCHEMA","subject":"broken","version":1,"magic":1} => {"subject":"broken","version":1,"id":10,"schema":"{not avro","deleted":false}
	{"keytype":"SCHEMA","subject":"lax","version":1,"magic":1} => {"subject":"lax","version":1,"id":11,"schema":«{"type":"record","name":"R","fields":[{"name":"a","type":"int","default":"x"}]}»,"deleted":false}
	{"keytype":"SCHEMA","subject":"twin","version":1,"magic":1} => {"subject":"twin","version":1,"id":7,"schema":<twin>,"deleted":false}
	{"keytype":"SCHEMA","subject":"ruled","version":1,"magic":1} => {"subject":"ruled","version":1,"id":12,"ruleSet":{"domainRules":[{"name":"pii","type":"ENCRYPT"}]},"schema":<r>,"deleted":false}
	{"keytype":"SCHEMA","subject":"soft","version":1,"magic":1} => {"subject":"soft","version":1,"id":13,"schema":<soft>,"deleted":false}
	{"keytype":"DELETE_SUBJECT","subject":"soft","magic":0} => {"subject":"soft","version":1}
	{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1} => {"subject":"gone","version":1,"id":40,"schema":<gone>,"deleted":true}
	{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1} => null
	{"keytype":"MODE","subject":"json","magic":0} => {"subject":"json","mode":"READWRITE"}
	{"keytype":"ASSOC","resourceName":"a","magic":0} => {"subject":"a"}
	not json => at all`

func TestTakeoverKeepsIDsAndWaitsForTheOtherRegistry(t *testing.T) {
	t.Parallel()
	c, a := start(t, append(compactedTopic, barnabastest.WithBrokers(2))...)
	client := kafka(t, c.Addrs())
	produce(t, client, foreignRecords)
	member := joinRegistryGroup(t, client)
	for _, url := range c.SchemaRegistryURLs() {
		at(t, url).run(`
			GET /subjects => ["a","broken","json","lax","old","ruled","twin"]
			GET /config => {"compatibilityLevel":"FULL"}
			GET /schemas/ids/7 => {"schema":<a>}
			GET /schemas/ids/8 => {"schema":«{"type": "string"}»}
			GET /schemas/ids/10 => {"schema":"{not avro"}
			GET /schemas/ids/13 => {"schema":<soft>}
			GET /schemas/ids/40 => !40403
			POST /subjects/old/versions {"schema":«"string"»} => {"id":8}
			POST /subjects/json/versions {"schemaType":"JSON","schema":«{"type":"string","minLength":1}»} => {"id":9}
			POST /subjects/lax/versions {"schema":«{"type":"record","name":"R","fields":[{"name":"a","type":"int","default":"x"}]}»} => {"id":11}
			POST /subjects/ruled {"schema":<r>} => {"id":12}
			POST /subjects/twin {"schema":<twin>} => !40403
			POST /subjects/broken/versions {"schema":<a>} => !42201 stored but invalid
			POST /subjects/new/versions {"schema":<new>} => !42205 schema-registry has members
			DELETE /subjects/a => !42205 schema-registry has members`)
	}
	produce(t, client, `{"keytype":"SCHEMA","subject":"a","version":2,"magic":1} => {"subject":"a","version":2,"id":41,"schema":<a b?>,"deleted":false}`)
	a.run(`GET /schemas/ids/41 => {"schema":<a b?>}`)

	leave := kmsg.LeaveGroupRequest{Group: "schema-registry", MemberID: member, Members: []kmsg.LeaveGroupRequestMember{{MemberID: member}}}
	_, err := leave.RequestWith(t.Context(), client)
	must(t, err)
	a.run(`
		POST /subjects/twin/versions {"schema":<twin>} => {"id":42}
		POST /subjects/:.eu:p/versions {"schemaType":"JSON","schema":"{}"} => {"id":1}
		DELETE /subjects/a/versions/1 => 1
		DELETE /subjects/old => [1]
		DELETE /subjects/old?permanent=true => [1]
		PUT /config {"compatibility":"NONE"} => {}
		PUT /mode/a {"mode":"READONLY"} => {}`)
	got := written(t, c.Addrs(), int64(strings.Count(foreignRecords, " => ")+1))
	want := strings.Split(expand(`{"keytype":"SCHEMA","subject":"twin","version":2,"magic":1} => {"subject":"twin","version":2,"id":42,"schema":<twin>,"deleted":false}
{"keytype":"CONTEXT","tenant":"default","context":".eu","magic":0} => {"tenant":"default","context":".eu"}
{"keytype":"SCHEMA","subject":":.eu:p","version":1,"magic":1} => {"subject":":.eu:p","version":1,"id":1,"schemaType":"JSON","schema":"{}","deleted":false}
{"keytype":"SCHEMA","subject":"a","version":1,"magic":1} => {"subject":"a","version":1,"id":7,"schema":<a>,"deleted":true,"future":[1]}
{"keytype":"DELETE_SUBJECT","subject":"old","magic":0} => {"subject":"old","version":1}
{"keytype":"NOOP","subject":"__barnabas_highest_id","magic":0} => {"id":42}
{"subject":"old","version":1,"magic":1,"keytype":"SCHEMA"} => null
{"keytype":"SCHEMA","subject":"old","version":1,"magic":1} => null
{"keytype":"CONFIG","subject":null,"magic":0} => {"compatibilityLevel":"NONE"}
{"keytype":"MODE","subject":"a","magic":0} => {"subject":"a","mode":"READONLY"}`), "\n")
	if !slices.Equal(got, want) {
		t.Errorf("got records\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	a.run(`POST /subjects/ruled/versions {"schema":<r s?>} => {"id":43,"ruleSet":{"domainRules":[{"name":"pii"}]}}`)

	joinRegistryGroup(t, client) // the way back
	a.run(`POST /subjects/new/versions {"schema":<new>} => !42205 has members`)
}

func joinRegistryGroup(t *testing.T, client *kgo.Client) (member string) {
	t.Helper()
	join := kmsg.JoinGroupRequest{Group: "schema-registry", SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000,
		ProtocolType: "sr", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "v0", Metadata: []byte("{}")}}}
	for {
		r, err := join.RequestWith(t.Context(), client)
		must(t, err)
		if err = kerr.ErrorForCode(r.ErrorCode); err == nil {
			return r.MemberID
		} else if join.MemberID = r.MemberID; err != kerr.MemberIDRequired && !kerr.IsRetriable(err) {
			t.Fatalf("JoinGroup error = %v, want none, MEMBER_ID_REQUIRED or a retriable one", err)
		}
	}
}

func TestTopicIsCreatedByTheFirstChange(t *testing.T) {
	t.Parallel()
	c, a := start(t, barnabastest.WithBrokers(3))
	admin := kadm.NewClient(kafka(t, c.Addrs()))
	a.run(`GET /subjects => []`)
	if c.Leader("_schemas", 0) >= 0 {
		t.Fatal("a read created the topic")
	}
	a.run(`POST /subjects/s/versions {"schema":<a>} => {"id":1}`)
	var settings []string
	configs, err := admin.DescribeTopicConfigs(t.Context(), "_schemas")
	must(t, err)
	for _, config := range configs[0].Configs {
		if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
			settings = append(settings, config.Key+"="+config.MaybeValue())
		}
	}
	if slices.Sort(settings); fmt.Sprint(settings) != "[cleanup.policy=compact flush.messages=1 unclean.leader.election.enable=false]" {
		t.Errorf("topic configs = %v, want compaction, flush.messages=1 and no unclean elections", settings)
	}

	// Without a leader, what is loaded is still served, but nothing is declared missing.
	leader := c.Leader("_schemas", 0)
	other := (leader + 1) % 3
	_, err = admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"_schemas": {0: {int32(leader)}}})
	must(t, err)
	untilReplicas(t, admin, 1)
	survivor := at(t, c.SchemaRegistryURLs()[other])
	survivor.run(`GET /subjects => ["s"]`)
	c.Kill(leader)
	survivor.run(`
		GET /schemas/ids/1 => {"schema":<a>}
		GET /subjects/s/versions/latest => {"id":1}
		POST /subjects/s/versions {"schema":<a>} => {"id":1}`)
	ctx, cancel := context.WithTimeout(t.Context(), patience/400)
	defer cancel()
	if status, response, err := survivor.try(ctx, "GET", "/schemas/ids/2", ""); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("lookup of an unknown id without a leader = %d %s, %v; want it to wait until the deadline", status, response, err)
	}
	c.Restart(leader)
	survivor.run(`
		GET /schemas/ids/2 => !40403
		POST /subjects/t/versions {"schema":<b>} => {"id":2}`)

	// Its ids stay used if the topic is replaced.
	deleteUnguarded(t, admin)
	untilReplicas(t, admin, 0)
	survivor.eventually(`GET /subjects => []`)
	survivor.run(`POST /subjects/u/versions {"schema":<c>} => {"id":3}`)
}

func TestUnsuitableTopicIsRejected(t *testing.T) {
	t.Parallel()
	c, a := start(t, barnabastest.WithTopic("_schemas", 1))
	admin := kadm.NewClient(kafka(t, c.Addrs()))
	setPolicy := func(policy string) {
		_, err := admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: &policy}}, "_schemas")
		must(t, err)
	}
	a.run(`POST /subjects/s/versions {"schema":<a>} => !50001 cleanup.policy=compact`)
	setPolicy("compact,delete")
	a.run(`POST /subjects/s/versions {"schema":<a>} => !50001 cleanup.policy=compact`)
	setPolicy("compact")
	a.eventually(`POST /subjects/s/versions {"schema":<a>} => {"id":1}`)
	liftGuard(t, admin)
	real.Until(t, patience, "a second partition", func() bool {
		grown, err := admin.UpdatePartitions(t.Context(), 2, "_schemas")
		return err == nil && grown.Error() == nil
	})
	a.eventually(`GET /subjects/t/versions => !50001 2 partitions`)

	_, a = start(t, barnabastest.WithProperty("offsets.topic.replication.factor", "3"))
	a.run(`POST /subjects/s/versions {"schema":<a>} => !50001 offsets.topic.replication.factor`)
}
