//go:build interop

package ui

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/test/support/fixture"
	"barnabas/test/support/openid"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The browser scripts search from generatedEpoch on.
var generatedEpoch = time.Date(2024, 1, 31, 0, 0, 0, 0, time.UTC)

//tier:release starts a browser and three nodes
func TestDownloadsColumnsAndQueuesForThreePeopleWithANodeDown(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	c := startWithSignOn(t)

	c.Run("acls add --allow-principal Group:shop --operation All --topic shop. --group shop. --resource-pattern-type prefixed")
	c.Run("acls add --allow-principal Group:shop --operation All --topic dlq.shop. --resource-pattern-type prefixed")
	c.Run("users create reader --password-file " + writeFile(t, "the-reader's-password"))
	c.Run("acls add --allow-principal User:reader --operation Read --topic shop. --group shop. --resource-pattern-type prefixed")

	// Node 3 leads the partition that a download reads last.
	c.Run("topics create shop.events --replica-assignment 1:2:3,2:3:1,3:2:1,3:1:2 --config retention.ms=-1")
	generate(c.User, rng, "shop.events", 4, 5<<10)
	c.CreateTopic("shop.state", 1, "cleanup.policy=compact", "segment.bytes=16384", "min.cleanable.dirty.ratio=0")
	generate(c.User, rng, "shop.state", 1, 100)
	holdBack(c.User, "shop.state")
	c.Eventually(func() error {
		if first := c.Run("consume shop.state --raw -o json -n 1"); strings.Contains(first, `"offset":0,`) {
			return fmt.Errorf("the first record of shop.state is still %s", first)
		}
		return nil
	})
	fillSamples(c.User)

	node := c.Node(1)
	settings := []string{
		"UI=https://" + c.Address(1, fixture.UIPort) + "/", "BARNABAS=" + real.Binary(t), "admin=" + c.Password, "reader=the-reader's-password",
		"BOOTSTRAP=" + c.Addresses(2) + " --command-config " + filepath.Join(c.Out, "admin.properties"),
		fmt.Sprint("NODE_1_PID=", node.PID()), fmt.Sprint("NODE_3_PID=", c.Node(3).PID()), fmt.Sprint("EPOCH=", generatedEpoch.UnixMilli()),
	}
	t.Log(browse(t, "daily-work.js", settings...))

	for _, line := range []string{
		"user=alice action=/api/create-queue resource=shop.mailer",
		"user=alice action=/api/replay resource=shop.mailer",
		"user=admin action=/api/replay resource=shop.indexer",
	} {
		if !strings.Contains(node.Output(), line) {
			t.Errorf("the log of node 1 lacks %q", line)
		}
	}
}

// startWithSignOn starts three nodes whose provider signs in alice, of the group shop, without a question.
func startWithSignOn(t *testing.T) *fixture.Secured {
	provider := openid.Start(t)
	provider.Set(openid.Behavior{
		Groups: map[string][]string{"alice": {"shop"}},
		Intercept: func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != "/login" {
				return false
			}
			http.Redirect(w, r, r.FormValue("redirect_uri")+"?"+provider.SignIn(r.URL.String(), "alice"), http.StatusFound)
			return true
		},
	})

	const listener = "listener.name.client."
	c := fixture.NewSecured(t, 3, nil, fixture.With(
		listener+"sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER",
		listener+"oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
		listener+"oauthbearer.sasl.server.callback.handler.class="+config.OAuthValidatorClass,
		"sasl.oauthbearer.jwks.endpoint.url="+provider.URL+"/keys", "sasl.oauthbearer.expected.issuer="+provider.URL,
		"sasl.oauthbearer.expected.audience="+openid.ClientID, "sasl.oauthbearer.groups.claim.name=groups",
		"ui.allow.writes=true", "log.cleaner.backoff.ms=500", "group.initial.rebalance.delay.ms=0", "balance.disk.limit.percent=100",
	))

	file := filepath.Join(c.Node(1).Home(), "ui.properties")
	text, err := os.ReadFile(file)
	must(t, err)
	for name, value := range provider.Properties() {
		text = fmt.Appendf(text, "%s=%s\n", name, value)
	}
	must(t, os.WriteFile(file, text, 0o600))

	c.Start(c.Nodes...)
	return c
}

// generate fills a topic with random records of three producers, whose transactions overlap.
func generate(u fixture.User, rng *rand.Rand, topic string, partitions int32, size int) {
	t := u.T()
	transactional := func(id string, codec kgo.CompressionCodec) *kgo.Client {
		k := u.Client(kgo.TransactionalID(topic+id), kgo.TransactionTimeout(15*time.Minute), kgo.ProducerBatchCompression(codec))
		must(t, k.BeginTransaction())
		return k
	}
	producers := []*kgo.Client{u.Client(), transactional("a", kgo.ZstdCompression()), transactional("b", kgo.Lz4Compression())}
	end := func(k *kgo.Client, commit bool) {
		must(t, k.EndTransaction(u.Context(), kgo.TransactionEndTry(commit)), k.BeginTransaction())
	}

	for round := range 40 {
		var batch []*kgo.Record
		for range 50 {
			r := randomRecord(rng, size)
			r.Topic, r.Partition = topic, rng.Int32N(partitions)
			r.Timestamp = generatedEpoch.Add(time.Duration(round+rng.IntN(5)) * time.Minute)
			batch = append(batch, r)
		}

		producer := round % len(producers)
		u.SendRecords(producers[producer], batch...)
		if producer > 0 && rng.IntN(2) == 0 {
			end(producers[producer], rng.IntN(3) > 0)
		}
	}
	end(producers[1], true)
	end(producers[2], false)
}

// holdBack leaves a transaction open in partition 0, with a committed record behind it.
func holdBack(u fixture.User, topic string) {
	open := u.Client(kgo.TransactionalID(topic+"-open"), kgo.TransactionTimeout(15*time.Minute))
	must(u.T(), open.BeginTransaction())
	for _, k := range []*kgo.Client{open, u.Client()} {
		u.SendRecords(k, &kgo.Record{Topic: topic, Key: []byte("held"), Value: []byte("held back")})
	}
}

func randomRecord(rng *rand.Rand, size int) *kgo.Record {
	data := func(size int) []byte {
		switch rng.IntN(8) {
		case 0:
			return nil
		case 1:
			return []byte{}
		case 2:
			binary := make([]byte, 1+rng.IntN(size))
			for i := range binary {
				binary[i] = byte(rng.Uint32())
			}
			return binary
		case 3:
			return []byte(markup + "\u202e\u0085\x7f\"\\,\r\n=é😀")
		}
		return fmt.Appendf(nil, `{"amount":%d,"note":%q}`, rng.IntN(200), strings.Repeat("x", rng.IntN(2*size)))
	}

	r := &kgo.Record{Key: []byte{byte(rng.IntN(256))}, Value: data(size)}
	for range rng.IntN(3) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(data(8)), Value: data(8)})
	}
	return r
}

// fillSamples creates the topics whose records browser/downloads.js and browser/columns.js name.
func fillSamples(u fixture.User) {
	k := u.Client(kgo.ProducerBatchMaxBytes(2 << 20))
	u.CreateTopic("shop.samples", 1)
	for _, pair := range [][2]string{
		{"=1+1", `{"id":9007199254740993,"total":-12.50,"note":"=cmd|' /C calc'!A0","customer":{"name":"` + markup + `"},"a,b%":1}`},
		{"large", `{"filler":"` + strings.Repeat("y", 1_000_000) + `","id":18446744073709551615,"items":[{"sku":"A"},{"sku":"B"}]}`},
		{"plain", "@SUM(1,\"2\")\r\nline"},
	} {
		u.SendRecords(k, &kgo.Record{Topic: "shop.samples", Key: []byte(pair[0]), Value: []byte(pair[1])})
	}

	// It has more partitions than one request names, and no replica but its leader.
	const partitions = 54
	u.Run(fmt.Sprint("topics create shop.wide --replication-factor 1 --config min.insync.replicas=1 --partitions ", partitions))
	var records []*kgo.Record
	for p := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: "shop.wide", Partition: p, Value: []byte("v")})
	}
	u.SendRecords(k, records...)
}
