package ui

import (
	"strings"
	"testing"

	"barnabas/barnabastest"
	"barnabas/internal/zk/zookeeper"
)

func TestZnodeSecretsNeverLeaveTheServer(t *testing.T) {
	c := barnabastest.Start(t)
	s, _ := serveCluster(t, c)
	zk, err := zookeeper.New(zookeeper.Options{Connect: c.ZooKeeper()})
	must(t, err)
	defer zk.Close()
	must(t, zk.Start(t.Context()))
	for path, data := range map[string]string{
		"/config/users/a":                     `{"version":1,"config":{"SCRAM-SHA-512":"salt=HIDE","producer_byte_rate":"KEEP"}}`,
		"/other/config/users/truncated":       `{"version":1,"config":{"x":"HIDE`,
		"/other/config/brokers/7":             `{"config":{"listener.name.a.ssl.keystore.key":"HIDE","plugin.pin":"HIDE","listener.name.a.ssl.keystore.type":"KEEP"}}`,
		"/other/config/brokers/8":             `{"config":"HIDE"}`,
		"/delegation_token/tokens/TOKENID":    `{"owner":"HIDE"}`,
		"/delegation_token/token_changes/c_1": "HIDE",
		"/app/json":                           `[{"db":{"Password":["HIDE"],"url":"pg://u:HIDE@db/x","user":"KEEP"}}]`,
		"/app/nested":                         `{"settings":"{\"api_key\":\"HIDE\"}"}`,
		"/app/properties":                     "user=u\ndb.password = HIDE",
		"/app/password":                       "HIDE",
		"/other/brokers/topics/secret-santa":  `{"topic_id":"KEEP"}`,
	} {
		_, _, err := zk.CreateRecursive(t.Context(), path, []byte(data), zookeeper.Persistent)
		must(t, err)
		v := get[znodeView](t, s, "znode?path="+path)
		if got := v.Data.Text; strings.Contains(got, "HIDE") || strings.Count(got, "KEEP") != strings.Count(data, "KEEP") || v.Redacted != strings.Contains(data, "HIDE") {
			t.Errorf("%s shows %s (redacted: %v)", path, got, v.Redacted)
		}
	}
	if _, body := call(t, s, "api/znode?path=/delegation_token/tokens", ""); strings.Contains(body, "TOKENID") {
		t.Errorf("token ids are listed: %s", body)
	}
	inside := serve(t, Options{Bootstrap: c.Addrs()[0], ZooKeeper: zookeeper.Options{Connect: c.ZooKeeper() + "/other/config"}})
	if v := get[znodeView](t, inside, "znode?path=/brokers/8"); !v.Redacted {
		t.Errorf("a chroot reveals %s", v.Data.Text)
	}
}
