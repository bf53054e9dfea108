package ui

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/barnabastest"
	"barnabas/internal/operation/groups"
	"barnabas/internal/protocol/wire"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestRejectedRequestsNameTheCauseAndChangeNothing(t *testing.T) {
	s, k := serveCluster(t, barnabastest.Start(t, barnabastest.WithTopic("t", 1), barnabastest.WithTopic("_schemas", 1),
		barnabastest.WithTopic("c", 1), barnabastest.WithTopicConfig("c", "cleanup.policy", "compact")))
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 0, -1)
	must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(), kadm.NewClient(k).CommitAllOffsets(t.Context(), "g", offsets))
	const reset = `{"name":"g","kind":"kafka","changes":[{"topic":"t",`
	for _, c := range [][3]string{
		{"delete-topic", `{"name":"t"}`, "to confirm"},
		{"delete-topic", `{}`, "name is missing"},
		{"delete-topic", `{"name":"__consumer_offsets","confirm":"__consumer_offsets"}`, "internal topic"},
		{"delete-topic", `{"name":"_schemas","confirm":"_schemas"}`, "internal topic"},
		{"empty-topic", `{"name":"_schemas","confirm":"_schemas"}`, "internal topic"},
		{"grow-topic", `{"name":"_schemas","confirm":"_schemas","partitions":2}`, "internal topic"},
		{"produce", `{"name":"_schemas","key":"aw=="}`, "internal topic"},
		{"empty-topic", `{"name":"t","confirm":"T"}`, "to confirm"},
		{"empty-topic", `{"name":"c","confirm":"c"}`, "cleanup.policy"},
		{"grow-topic", `{"name":"t","partitions":2}`, "to confirm"},
		{"grow-topic", `{"name":"t","confirm":"t","partitions":1}`, "already has 1"},
		{"create-topic", `{"name":"t"}`, "already exists"},
		{"alter-config", `{"kind":"topic","name":"t","key":"retention.ms","value":"1"}`, "to confirm"},
		{"alter-config", `{"kind":"topic","name":"t","confirm":"t","key":"retention.ms","value":" 7"}`, "is in milliseconds"},
		{"create-topic", `{"name":"new","configs":{"retention.bytes":"10"}}`, "is in bytes"},
		{"alter-config", `{"kind":"topic","name":"t","key":"segment.ms","value":"soon"}`, "segment.ms"},
		{"produce", `{"name":"t","partiton":0}`, "unknown field"},
		{"produce", `{"name":"t","partition":1}`, "partitions 0 to 0"},
		{"produce", `{"name":"absent"}`, "does not exist"},
		{"produce", `{"name":"c"}`, "without a key"},
		{"send-again", `{"name":"t","partition":0}`, "Name a partition"},
		{"send-again", `{"name":"t","partition":1,"offset":0,"time":0}`, "partitions 0 to 0"},
		{"send-again", `{"name":"_schemas","partition":0,"offset":0,"time":0}`, "internal topic"},
		{"delete-offsets", `{"name":"g","topic":"t","previewed":"t,0,0"}`, "to confirm"},
		{"delete-offsets", `{"name":"g","confirm":"g","previewed":"t,0,0"}`, "topic is missing"},
		{"deletion-plan?name=g&topic=c", "", "no offsets in c"},
		{"export?name=t&from=time", "", "an offset or a time"},
		{"reset-offsets", reset + `"offset":1}]}`, "to confirm"},
		{"reset-offsets", reset + `"offset":1,"current":1}],"confirm":"g"}`, "since the preview"},
		{"reset-offsets", reset + `"offset":2}],"confirm":"g"}`, "no offset 2"},
		{"reset-plan?kind=kafka&name=g&to=from-file&value=x", "", "Unknown reset target"},
		{"reset-plan?kind=kafka&name=g&to=shift-by&value=x", "", "shift-by"},
		{"group?kind=zookeeper&name=../config", "", "does not exist"},
		{"records?name=t&cursor=x", "", "Invalid cursor"},
		{"records?name=t&from=time", "", "an offset or a time"},
		{"records?name=t&partition=4294967296", "", "does not exist"},
		{"record?name=t&offset=1", "", "no record"},
		{"record?name=t&offset=9223372036854775807", "", "no record"},
		{"log-dirs?broker=9", "", "Broker 9 is down or does not exist"},
		{"configs?kind=broker&name=9", "", "Broker 9 is down or does not exist"},
		{"alter-config", `{"kind":"broker","name":"9","key":"log.cleaner.threads","value":"2"}`, "Broker 9 is down or does not exist"},
		{"moves-plan?action=shuffle&name=t", "", "Unknown action"},
		{"moves-plan?action=decommission&name=x", "", "not a broker id"},
		{"moves-plan?action=replication-factor&name=t&factor=0", "", "at least 1"},
		{"moves-plan?action=replication-factor&name=t&factor=2", "", "needs 2 brokers"},
		{"start-moves", `{"action":"rebalance","name":"rebalance"}`, "to confirm"},
		{"znode?path=brokers", "", "not a valid znode path"},
	} {
		if resp, body := call(t, s, "api/"+c[0], c[1]); resp.StatusCode < http.StatusBadRequest || resp.StatusCode >= http.StatusInternalServerError || !strings.Contains(body, c[2]) {
			t.Errorf("response to %s %s = %s %s, want a 4xx status with %q", c[0], c[1], resp.Status, body, c[2])
		}
	}
	topics, group := get[listing[topicRow]](t, s, "topics?sort=-records&page=9"), get[groups.Report](t, s, "group?kind=kafka&name=g")
	if topics.Total != 2 || topics.Rows[0].Records != 1 || topics.Rows[0].Partitions != 1 || *group.TotalLag != 1 {
		t.Errorf("the cluster has changed: %+v, %+v", topics, group)
	}
	if rows := get[listing[topicRow]](t, s, "topics?internal=1&q=_schemas").Rows; len(rows) != 1 || rows[0].Records != 0 {
		t.Errorf("rows of _schemas = %+v, want one without records", rows)
	}
}

func TestADeletionThatTheBackupRejectsCanGoAheadWithoutIt(t *testing.T) {
	t.Parallel()
	s, k := serveCluster(t, barnabastest.Start(t, barnabastest.WithTopic("emptied", 1), barnabastest.WithTopic("deleted", 1),
		barnabastest.WithProperty("backup.storage.root", filepath.Join(t.TempDir(), "unmounted")),
		barnabastest.WithProperty("backup.encryption.secret", "0123456789abcdef")))
	must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "emptied"}).FirstErr())

	for action, topic := range map[string]string{"empty-topic": "emptied", "delete-topic": "deleted"} {
		t.Run(action, func(t *testing.T) {
			t.Parallel()
			body := fmt.Sprintf(`{"name":%q,"confirm":%[1]q`, topic)
			post(t, s, action, body+"}", http.StatusFailedDependency, "unmounted")
			post(t, s, action, body+`,"withoutBackup":true}`, http.StatusOK, "Deleted")
		})
	}
}

func TestANameThatNoRequestCanCarryIsABadRequest(t *testing.T) {
	s := serve(t, Options{Bootstrap: "127.0.0.1:" + real.FreePort(t), AllowWrites: true})
	for path, body := range map[string]string{
		"topic?name=LONG":              "",
		"group?kind=kafka&name=LONG":   "",
		"queue-plan?name=q&topic=LONG": "",
		"create-topic":                 `{"name":"LONG"}`,
		"create-acl":                   `{"principal":"User:LONG","resource":"t"}`,
		"alter-user":                   `{"name":"LONG","password":"secret","create":true}`,
		"alter-config":                 `{"kind":"topic","name":"t","key":"segment.ms","value":"LONG"}`,
	} {
		lengthen := strings.NewReplacer("LONG", strings.Repeat("x", wire.MaxString+1)).Replace
		response, got := call(t, s, "api/"+lengthen(path), lengthen(body))
		if response.StatusCode != http.StatusBadRequest || !strings.Contains(got, "at most 32767 bytes") {
			t.Errorf("%s %s = %s %.200s, want 400 with the limit", path, body, response.Status, got)
		}
	}
}
