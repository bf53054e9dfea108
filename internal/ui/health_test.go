package ui

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/clientconn"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// awaitPage repeats a request that has met a dead broker, as the browser does.
func awaitPage[T any](t *testing.T, s *Server, endpoint string) (page T) {
	t.Helper()
	real.Until(t, time.Minute, "the UI serves "+endpoint, func() bool {
		response, body := call(t, s, "api/"+endpoint, "")
		return response.StatusCode == http.StatusOK && json.Unmarshal([]byte(body), &page) == nil
	})
	return page
}

// configRequests counts the DescribeConfigs requests that a client writes.
type configRequests struct{ atomic.Int32 }

func (n *configRequests) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == int16(kmsg.DescribeConfigs) {
		n.Add(1)
	}
}

//race:off waits for the timeouts of an outage
func TestAnOutageIsNeverShownAsHealthy(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithBrokers(3), barnabastest.WithVoters(3), barnabastest.WithTopic("orders", 3))
	s := serve(t, Options{Bootstrap: c.Addrs()[0]})
	var described configRequests
	s.own.connector.Options = append(s.own.connector.Options, kgo.WithHooks(&described))

	c.Stop(2)
	var down *brokerRow
	real.Until(t, time.Minute, "the third broker is down", func() bool {
		down = awaitPage[overview](t, s, "overview").Brokers[2]
		return down.State == "Down"
	})
	if want := c.Addrs()[2]; down.Address != want {
		t.Errorf("address of the stopped broker = %q, want %q", down.Address, want)
	}

	c.Kill(1)
	real.Until(t, time.Minute, "the verdict is unavailable", func() bool { return awaitPage[verdict](t, s, "verdict").State == "unavailable" })
	described.Store(0)
	if h := awaitPage[listing[topicRow]](t, s, "topics").Rows[0].health; h.Unknown+h.Offline != 3 {
		t.Errorf("health of orders = %+v, want all partitions unknown or offline", h)
	}
	if n := described.Load(); n != 0 {
		t.Errorf("DescribeConfigs requests = %d, want 0: they hold up the verdict on the same connection", n)
	}
	real.Until(t, time.Minute, "the topic's page names the quorum", func() bool {
		_, page := call(t, s, "api/topic?name=orders", "")
		return strings.Contains(page, "not connected to the metadata quorum")
	})
	c.Kill(0) // a controlled shutdown would wait for the quorum
}

func TestAnOrdinaryUsersPagesCauseNoDenial(t *testing.T) {
	plain := "127.0.0.1:" + real.FreePort(t)
	sasl := "127.0.0.1:" + real.FreePort(t)
	metrics := "127.0.0.1:" + real.FreePort(t)
	barnabastest.Start(t, barnabastest.WithTopic("orders", 1),
		barnabastest.WithProperty("http.listen", metrics),
		barnabastest.WithProperty("offsets.topic.num.partitions", "1"),
		barnabastest.WithProperty("group.coordinator.rebalance.protocols", "classic,share"),
		barnabastest.WithProperty("listeners", "PLAINTEXT://"+plain+",SASL_PLAINTEXT://"+sasl),
		barnabastest.WithProperty("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"),
		barnabastest.WithProperty("super.users", "User:ANONYMOUS"),
		barnabastest.WithProperty("sasl.enabled.mechanisms", "PLAIN"),
		barnabastest.WithProperty("listener.name.sasl_plaintext.plain.sasl.jaas.config",
			`org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`))
	k, err := kgo.NewClient(kgo.SeedBrokers(plain))
	must(t, err)
	defer k.Close()

	// A queue with a delay, a start offset, and the progress of a replay.
	operator := serve(t, Options{Bootstrap: plain, AllowWrites: true, TokenFile: writeFile(t, testToken)})
	queue := `{"name":"q","topic":"orders","delay":"15m"}`
	if response, body := call(t, operator, "api/create-queue", queue, "Authorization: Bearer "+testToken); response.StatusCode != http.StatusOK {
		t.Fatalf("status of create-queue = %d, want 200: %s", response.StatusCode, body)
	}
	commit(t, k, "q.replay", "orders", 0, 0)

	read := kadm.NewACLs().Topics("orders").Groups("q", "q.replay").ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:alice").Operations(kadm.OpRead)
	_, err = kadm.NewClient(k).CreateACLs(t.Context(), read)
	must(t, err)

	login := clientconn.WithLogin(map[string]string{"security.protocol": "SASL_PLAINTEXT"}, "PLAIN", "alice", "secret")
	s := serve(t, Options{Bootstrap: sasl, Properties: login, TokenFile: writeFile(t, testToken)})
	for _, page := range []string{
		"overview", "totals", "verdict", "topics", "topic?name=orders", "groups", "clients",
		"figures", "share-group?name=q", "group-lag?kind=share&name=q", "group-lag?kind=kafka&name=q.replay",
	} {
		want := http.StatusOK
		if page == "clients" || page == "figures" {
			want = http.StatusForbidden
		}
		if response, body := call(t, s, "api/"+page, "", "Authorization: Bearer "+testToken); response.StatusCode != want {
			t.Errorf("status of %s = %d, want %d: %s", page, response.StatusCode, want, body)
		}
	}

	response, err := http.Get("http://" + metrics + "/metrics")
	must(t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	must(t, err)
	if _, rest, _ := strings.Cut(string(page), "\nbarnabas_authorization_denials_total "); !strings.HasPrefix(rest, "0\n") {
		t.Errorf("denials = %.2s, want 0", rest)
	}
}

func TestATopicsSizeCoversBothTiers(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("events", 1),
		barnabastest.WithTopicConfig("events", "remote.storage.enable", "true"),
		barnabastest.WithTopicConfig("events", "segment.bytes", "1048576"),
		barnabastest.WithTopicConfig("events", "local.retention.bytes", "1"),
		barnabastest.WithProperty("remote.log.storage.system.enable", "true"),
		barnabastest.WithProperty("remote.log.manager.task.interval.ms", "100"),
		barnabastest.WithProperty("log.initial.task.delay.ms", "0"),
		barnabastest.WithProperty("log.retention.check.interval.ms", "100"),
		barnabastest.WithProperty("rsm.config.storage.root", t.TempDir()))
	s, k := serveCluster(t, c, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.UnknownTopicRetries(-1), kgo.RecordDeliveryTimeout(time.Minute))

	const records, size = 3, 600_000
	for range records {
		must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "events", Value: make([]byte, size)}).FirstErr())
	}
	real.Until(t, time.Minute, "local segments are deleted", func() bool {
		return get[struct{ Topics map[string][2]int64 }](t, s, "totals").Topics["events"][1] < 2*size
	})

	var got int64
	real.Until(t, time.Minute, "the size is known", func() bool {
		got = get[listing[topicRow]](t, s, "topics").Rows[0].Size
		return got != unknown
	})
	if got/1000 != records*size/1000 {
		t.Errorf("size = %d, want %d and the batches' headers", got, records*size)
	}
}
