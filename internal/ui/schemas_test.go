package ui

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/config"
	"barnabas/internal/operation/groups"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

func TestProduceEncodesWithTheTopicsSchema(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithSchemaRegistry(),
		barnabastest.WithTopic("orders", 1), barnabastest.WithTopic("events", 1), barnabastest.WithTopic("plain", 1))
	s, k := serveCluster(t, c)
	registry, err := sr.NewClient(sr.URLs(c.SchemaRegistryURLs()...), sr.HTTPClient(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}))
	must(t, err)
	for i, subject := range []string{"orders-value", "shop.Event"} {
		text := fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"n","type":"int"}]}`, i)
		_, err = registry.RegisterSchema(t.Context(), subject, sr.Schema{Schema: text}, -1, -1)
		must(t, err)
	}
	must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "events", Value: []byte{0, 0, 0, 0, 2, 2}}).FirstErr())
	produce := func(s *Server, topic, value, more string) string {
		_, body := call(t, s, "api/produce", fmt.Sprintf(`{"name":%q,"value":%q%s}`, topic, base64.StdEncoding.EncodeToString([]byte(value)), more))
		return body
	}
	for _, c := range []struct{ topic, more, offset, stored string }{
		{"orders", "", "0", "\x00\x00\x00\x00\x01\x0e"},
		{"orders", `,"rawValue":true`, "1", `{"n":7}`},
		{"events", "", "1", "\x00\x00\x00\x00\x02\x0e"},
		{"plain", "", "0", `{"n":7}`},
	} {
		outcome := produce(s, c.topic, `{"n":7}`, c.more)
		if _, stored := call(t, s, "api/value?name="+c.topic+"&offset="+c.offset, ""); stored != c.stored {
			t.Errorf("%+v: outcome %s, stored value = %q, want %q", c, outcome, stored, c.stored)
		}
	}
	if got := produce(s, "orders", `{"n":"x"}`, ""); !strings.Contains(got, "field n") {
		t.Errorf("a value that does not match: %s", got)
	}
	down := serve(t, Options{Bootstrap: c.Addrs()[0], AllowWrites: true, SchemaRegistry: "http://127.0.0.1:" + real.FreePort(t)})
	if got := produce(down, "orders", `{"n":7}`, ""); !strings.Contains(got, "could not be looked up") {
		t.Errorf("without the registry: %s", got)
	}
	page := get[search](t, s, "records?name=orders&from=oldest")
	if len(page.Records) != 2 || page.Records[0].Value.Text != `{"n":7}` || page.Records[0].Value.Format != "Avro" {
		t.Errorf(`records = %+v, want 2, the first {"n":7} in Avro`, page.Records)
	}
	readOnly := serve(t, Options{Bootstrap: c.Addrs()[0]})
	if _, got := call(t, readOnly, "api/check-schema", `{"name":"orders-value","format":"AVRO","text":"\"int\""}`); !strings.Contains(got, `"compatible":false`) {
		t.Errorf("the check on a read-only UI: %s", got)
	}
}

func TestTheWarningOfASubjectsDeletionIsWhatBrokersThenDo(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithSchemaRegistry(), barnabastest.WithProperty(config.SchemaValidationKey, "true"))
	s, k := serveCluster(t, c, kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(10*time.Millisecond))
	for _, level := range []struct {
		name, value, warning string
		passes               bool
	}{
		{config.LevelID, "\x00\x00\x00\x00\x01{}", "still pass", true},
		{config.LevelJSON, "{}", "all fail validation", false},
	} {
		topic, subject := level.name, level.name+"-value"
		post(t, s, "register-schema", fmt.Sprintf(`{"name":%q,"format":"JSON","text":"{}"}`, subject), http.StatusOK, "with id 1")
		rules := map[string]*string{config.ValidateValuesKey: new("true"), config.ValidationLevelKey: &level.name}
		_, err := kadm.NewClient(k).CreateTopic(t.Context(), 1, 1, rules, topic)
		must(t, err)
		produce := func() error {
			return k.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte(level.value)}).FirstErr()
		}
		must(t, produce())

		if got := get[subjectPlan](t, s, "subject-plan?name="+subject).Warning; !strings.Contains(got, level.warning) {
			t.Errorf("level %s: warning = %q, want %q in it", level.name, got, level.warning)
		}
		post(t, s, "delete-subject", fmt.Sprintf(`{"name":%q,"confirm":%[1]q}`, subject), http.StatusOK, "Soft-deleted")
		if err := produce(); (err == nil) != level.passes {
			t.Errorf("level %s: error of a record after the deletion = %v, want it to pass: %t", level.name, err, level.passes)
		}
	}
}

func TestCountsAgreeBetweenPages(t *testing.T) {
	s, k := serveCluster(t, barnabastest.Start(t, barnabastest.WithTopic("t", 3)))
	for p := range int32(3) {
		for range 10 {
			k.Produce(t.Context(), &kgo.Record{Topic: "t", Partition: p}, nil)
		}
	}
	var committed, deleted kadm.Offsets
	committed.AddOffset("t", 1, 4, -1)
	deleted.AddOffset("t", 2, 3, -1)
	must(t, k.Flush(t.Context()), kadm.NewClient(k).CommitAllOffsets(t.Context(), "g", committed))
	_, err := kadm.NewClient(k).DeleteRecords(t.Context(), deleted)
	must(t, err)
	group, listed := get[groups.Report](t, s, "group?kind=kafka&name=g"), get[listing[groupRow]](t, s, "groups")
	if *group.TotalLag != 10+6+7 || len(group.Rows) != 3 || listed.Rows[0].Lag != *group.TotalLag {
		t.Errorf("group page = %+v, group list = %+v; want 3 partitions, and a lag of 23 on both", group, listed)
	}
	if o := get[overview](t, s, "overview"); o.Topics != get[listing[topicRow]](t, s, "topics").Total || o.Internal == 0 {
		t.Errorf("overview = %+v, want the count of the topic list, and some internal topics", o)
	}
}

func TestTheSchemasTopicIsHiddenWithTheInternalOnes(t *testing.T) {
	s, _ := serveCluster(t, barnabastest.Start(t, barnabastest.WithTopic("t", 1), barnabastest.WithTopic("_schemas", 1)))

	for path, want := range map[string]bool{"topics": false, "topics?internal=1": true} {
		rows := get[listing[topicRow]](t, s, path).Rows
		if got := slices.ContainsFunc(rows, func(row topicRow) bool { return row.Name == "_schemas" }); got != want {
			t.Errorf("%s lists _schemas = %t, want %t", path, got, want)
		}
	}
	if got := get[overview](t, s, "overview").Topics; got != 1 {
		t.Errorf("topics of the overview = %d, want 1", got)
	}
}

func TestTheZooKeeperPageExplainsAQuorum(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithVoters(3))
	s := serve(t, Options{Bootstrap: c.Addrs()[0]})
	real.Until(t, time.Minute, "the page names the quorum", func() bool {
		_, body := call(t, s, "api/znode", "")
		return strings.Contains(body, "ZooKeeper runs inside the brokers")
	})
}
