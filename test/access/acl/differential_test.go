//go:build interop

package acl

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/test/support/load"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A situation is a user with a set of ACLs. Its resources bear its name.
type situation struct {
	name     string
	acls     []acl.Binding
	readOnly bool // nothing that the user sends may change any state
}

func situations() (all []situation) {
	named := []acl.ResourceType{acl.Topic, acl.Group, acl.TransactionalID}
	every := append([]acl.ResourceType{acl.Cluster, acl.User}, named...)
	on := func(op acl.Operation, types ...acl.ResourceType) (bindings []acl.Binding) {
		for _, t := range types {
			for _, name := range map[acl.ResourceType][]string{
				acl.Topic: {"$N", "$N-absent", "$N-new", "$N-newer", "$N-auto"}, acl.Group: {"$N", "$N-absent"},
				acl.TransactionalID: {"$N", "$N-absent", "$N-new"}, acl.Cluster: {acl.ClusterName}, acl.User: {"User:$N-guest"},
			}[t] {
				bindings = append(bindings, allow("$N", op, t, name))
			}
		}
		return bindings
	}
	with := func(bindings []acl.Binding, change func(*acl.Binding)) []acl.Binding {
		for i := range bindings {
			change(&bindings[i])
		}
		return bindings
	}
	deny := func(b []acl.Binding) []acl.Binding {
		return with(b, func(b *acl.Binding) { b.Entry.Permission = acl.Deny })
	}
	from := func(host string) []acl.Binding {
		return with(on(acl.All, every...), func(b *acl.Binding) { b.Entry.Host = host })
	}
	pattern := func(t acl.PatternType, name string) []acl.Binding {
		return with(on(acl.All, named...), func(b *acl.Binding) { b.Pattern.Type, b.Pattern.Name = t, name })
	}
	add := func(name string, readOnly bool, acls ...[]acl.Binding) {
		all = append(all, situation{name, with(slices.Concat(acls...), func(b *acl.Binding) {
			b.Pattern.Name, b.Entry.Principal = strings.ReplaceAll(b.Pattern.Name, "$N", name), strings.ReplaceAll(b.Entry.Principal, "$N", name)
		}), readOnly})
	}
	add("none", true)
	for op := acl.All; op <= acl.CreateTokens; op++ {
		describes := op == acl.Describe || op == acl.DescribeConfigs
		if op == acl.All || acl.Topic.Operations().Has(op) {
			add("named"+op.String(), describes, on(op, named...))
		}
		if op == acl.All || acl.Cluster.Operations().Has(op) {
			add("cluster"+op.String(), describes, on(op, acl.Cluster))
		}
		// These are the slowest situations, so only denials with special rules run by default.
		if slices.Contains([]acl.Operation{acl.All, acl.Write, acl.Describe, acl.DescribeConfigs}, op) || load.EveryVariant() {
			add("deny"+op.String(), op == acl.All, on(acl.All, every...), deny(on(op, every...)))
		}
	}
	for _, t := range named {
		add("only"+t.String(), false, on(acl.All, t))
	}
	add("exceptTopic", false, on(acl.All, every...), deny(on(acl.All, acl.Topic)))
	add("prefixed", false, pattern(acl.Prefixed, "prefi"))
	add("deniedPrefix", true, on(acl.All, named...), deny(pattern(acl.Prefixed, "denied")))
	add("starPrefix", true, pattern(acl.Prefixed, "*"))
	add("wildcard", false, pattern(acl.Literal, "*"))
	add("deniedWildcard", true, on(acl.All, named...), deny(pattern(acl.Literal, "*")))
	add("ownHost", false, from("127.0.0.1"))
	add("otherHost", true, from("127.0.0.2"), from("localhost"), from("127.0.0.0/8"))
	add("deniedHost", true, from("*"), deny(from("127.0.0.1")))
	add("anyUser", false, with(on(acl.All, named...), func(b *acl.Binding) { b.Entry.Principal = acl.AnyUser }))
	return all
}

func TestAgainstKafka(t *testing.T) {
	t.Parallel()
	users := []string{"alice"}
	for _, s := range situations() {
		users = append(users, s.name)
	}
	zookeeper := real.StartKeeper(t).Addr
	kafka := startKafka(t, zookeeper, users)
	ours, _ := startBarnabas(t, 1, users, "group.coordinator.rebalance.protocols=classic")
	for _, b := range []*broker{kafka, ours} {
		raw.CreateTopic(t, b.addr, "other", 1)
		raw.Coordinated(t, b.addr, "other")
		raw.TransactionsCoordinated(t, b.addr, "other")
		real.Until(t, deadline, "producer ids", func() bool {
			return succeeded(raw.Do[kmsg.Response](b.admin, kmsg.NewPtrInitProducerIDRequest()))
		})
	}
	newest := map[kmsg.Key]int16{} // of Kafka 3.9; test/protocol/api has the denials of later versions and APIs
	for _, api := range raw.Do[*kmsg.ApiVersionsResponse](kafka.admin, kmsg.NewPtrApiVersionsRequest()).ApiKeys {
		newest[kmsg.Key(api.ApiKey)] = api.MaxVersion
	}
	for _, api := range raw.Do[*kmsg.ApiVersionsResponse](ours.admin, kmsg.NewPtrApiVersionsRequest()).ApiKeys {
		key := kmsg.Key(api.ApiKey)
		if key != kmsg.ListConfigResources && key != kmsg.DescribeTopicPartitions && !slices.ContainsFunc(probes, func(p probe) bool { return p.key == key }) {
			t.Errorf("%s has no probe", key.Name())
		}
	}
	compared := 0
	for _, s := range situations() {
		t.Run(s.name, func(t *testing.T) {
			want, got := s.play(t, kafka, newest), s.play(t, ours, newest)
			compared += len(want)
			for i := range want {
				if want[i] != got[i] {
					t.Errorf("\nKafka:    %s\nBarnabas: %s", want[i], got[i])
				}
			}
		})
	}
	t.Logf("compared %d responses in %d situations", compared, len(situations()))
	t.Run("fetch sessions", func(t *testing.T) { testFetchRevocation(t, kafka) })
	t.Run("quotas", func(t *testing.T) { testQuotas(t, kafka) })
	t.Run("mixed cluster", func(t *testing.T) {
		kafka.setQuota(t, "user", "alice", "request_percentage", -1)
		joined, _ := startBarnabas(t, 2, users, "zookeeper.connect="+zookeeper)
		testPropagation(t, kafka, joined)
	})
}

// trial is one situation on one broker.
type trial struct {
	*broker
	t        *testing.T
	name     string
	producer int64
	ids      map[string][16]byte
}

// play sends every probe, and returns the responses and the resulting state.
func (s situation) play(t *testing.T, b *broker, newest map[kmsg.Key]int16) (transcript []string) {
	x := &trial{broker: b, t: t, name: s.name}
	x.prepare()
	b.grant(t, s.acls...)
	defer b.revoke(t, "*")
	defer b.revoke(t, s.name)
	before := x.inspect()
	c := b.login(t, s.name)
	for _, p := range probes {
		for _, version := range slices.Compact([]int16{p.since, newest[p.key]}) {
			response, err := c.Try(x.request(p.key, version, p.body))
			if err != nil && !errors.Is(err, raw.ErrClosed) {
				t.Fatalf("%s v%d: error = %v, want a response or a closed connection", p.key.Name(), version, err)
			}
			if err != nil || p.key == kmsg.SASLHandshake {
				c = b.login(t, s.name)
			}
			x.settle(response)
			// Barnabas waits for the leader of a topic that it creates, and Kafka lets the client ask again.
			if r, ok := response.(*kmsg.MetadataResponse); ok && awaitsLeader(r) {
				response = raw.Do[kmsg.Response](c, x.request(p.key, version, p.body))
			}
			transcript = append(transcript, fmt.Sprintf("%s v%d %s", p.key.Name(), version, canonical(response)))
		}
	}
	after := x.inspect()
	if s.readOnly && !slices.Equal(before, after) {
		t.Errorf("denied requests changed the state from\n%s\nto\n%s", before, after)
	}
	return append(transcript, after...)
}

// prepare creates a topic with a record, committed offsets and an open transaction.
func (x *trial) prepare() {
	do := func(key kmsg.Key, version int16, body string) kmsg.Response {
		return succeed(x.t, x.admin, x.request(key, version, body))
	}
	raw.CreateTopic(x.t, x.addr, x.name, 1)
	x.ids = map[string][16]byte{x.name + "-absent": {1, 2, 3}}
	for _, topic := range do(kmsg.Metadata, 12, `{"Topics":[{"Topic":"$N"},{"Topic":"other"}]}`).(*kmsg.MetadataResponse).Topics {
		x.ids[*topic.Topic] = topic.TopicID
	}
	succeed(x.t, x.admin, produce(9, x.name, 1))
	do(kmsg.OffsetCommit, 5, `{"Group":"$N","Topics":[{"Topic":"$N","Partitions":[{"Offset":1}]},{"Topic":"other","Partitions":[{"Offset":2}]},{"Topic":"__transaction_state","Partitions":[{}]}]}`)
	x.producer = do(kmsg.InitProducerID, 1, `{"TransactionalID":"$N","TransactionTimeoutMillis":900000}`).(*kmsg.InitProducerIDResponse).ProducerID
	do(kmsg.AddPartitionsToTxn, 1, `{`+inTransaction+`,"Topics":`+ownPartition+`}`)
}

func awaitsLeader(r *kmsg.MetadataResponse) bool {
	return len(r.Topics) == 1 && wire.Code(r.Topics[0].ErrorCode) == wire.LeaderNotAvailable
}

// settle waits for the effects that follow a response.
func (x *trial) settle(response kmsg.Response) {
	until := func(key kmsg.Key, version int16, body, want string) {
		real.Until(x.t, deadline, want, func() bool {
			return strings.Contains(toJSON(raw.Do[kmsg.Response](x.admin, x.request(key, version, body))), want)
		})
	}
	switch r := response.(type) {
	case *kmsg.EndTxnResponse:
		if r.ErrorCode == 0 {
			until(kmsg.DescribeTransactions, 0, `{"TransactionalIDs":["$N"]}`, "CompleteCommit")
			real.Until(x.t, deadline, "stable offsets", func() bool {
				return succeeded(raw.Do[kmsg.Response](x.admin, x.request(kmsg.OffsetFetch, 7, `{"Group":"$N","RequireStable":true}`)))
			})
		}
	case *kmsg.MetadataResponse:
		if awaitsLeader(r) {
			until(kmsg.Metadata, 12, `{"Topics":[{"Topic":"$N-auto"}]}`, `"Leader":1`)
		}
	case *kmsg.DeleteTopicsResponse:
		if r.Version >= 6 && strings.Contains(toJSON(r), `"ErrorCode":0`) {
			until(kmsg.OffsetFetch, 7, `{"Group":"$N","Topics":`+ownPartition+`}`, `"Offset":-1`)
			until(kmsg.ListOffsets, 1, `{"Topics":[{"Topic":"$N","Partitions":[{}]}]}`, `"ErrorCode":3,`)
			until(kmsg.DescribeConfigs, 1, `{"Resources":[{"ResourceType":"TOPIC","ResourceName":"$N"}]}`, `"ErrorCode":3,`)
		}
	}
}

func (x *trial) inspect() (state []string) {
	for _, p := range inspections {
		state = append(state, "state "+p.key.Name()+" "+canonical(raw.Do[kmsg.Response](x.admin, x.request(p.key, p.since, p.body))))
	}
	return state
}

var topicID = regexp.MustCompile(`ID\(.*?\)`)

func (x *trial) request(key kmsg.Key, version int16, body string) kmsg.Request {
	body = strings.NewReplacer("$N", x.name, "$V", fmt.Sprint(version), "$PID", fmt.Sprint(x.producer),
		"$BATCH", toJSON(batch(version, -1, nil)), "$TXNBATCH", toJSON(batch(version, x.producer, nil))).Replace(body)
	body = topicID.ReplaceAllStringFunc(body, func(s string) string { return toJSON(x.ids[s[3:len(s)-1]]) })
	return request(x.t, key, version, body)
}

// volatile fields differ between any two clusters. Only their presence counts.
var volatile = []string{"Port", "ClusterID", "TopicID", "ProducerID", "Dir", "TotalBytes", "UsableBytes", "StartTimestamp", "LastTimestamp", "RecordBatches"}

// canonical formats a response with its lists sorted, since Kafka's come from
// hash maps. Error messages count only for authorization errors.
func canonical(r kmsg.Response) string {
	var tree any
	if err := json.Unmarshal([]byte(toJSON(r)), &tree); err != nil {
		panic(err)
	}
	return format(tree)
}

func format(tree any) string {
	var parts []string
	switch node := tree.(type) {
	case []any:
		for _, element := range node {
			parts = append(parts, format(element))
		}
	case map[string]any:
		for field, value := range node {
			text := format(value)
			switch {
			case field == "ErrorMessage" && !slices.Contains([]any{29.0, 30.0, 31.0, 53.0}, node["ErrorCode"]), field == "UnknownTags":
				continue
			case field == "ErrorMessage" && strings.HasSuffix(text, " is not authorized."): // Kafka dumps its request object
				text = "Cluster authorization failed."
			case field == "IsDefault": // Kafka always sends false; see docs/reference/differences.md
				continue
			case field == "ApiKeys": // ours include Kafka 4's; test/protocol/api compares them
				text = fmt.Sprint(text != "[]")
			case strings.Contains(field, "Features"):
				continue
			case field == "ProducerID":
				text = fmt.Sprint(text != "-1")
			case slices.Contains(volatile, field):
				text = fmt.Sprint(strings.Trim(text, "[0 ]") != "" && text != "-1")
			}
			parts = append(parts, field+":"+text)
		}
	case nil:
	default:
		return fmt.Sprint(node)
	}
	slices.Sort(parts)
	return "[" + strings.Join(parts, " ") + "]"
}
