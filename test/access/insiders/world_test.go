//go:build interop

package insiders

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestMain(m *testing.M) { real.Main(m) }

const password = "a-password-for-tests"

// party is a team, or the outside consumer. Each of its names has a random word that no other name has.
type party struct {
	fixture.User
	team, prefix, contact    string
	user, clientID, address  string
	group, transactionalID   string
	topics, values, schemata []string // the record and the schema of each topic

	words []string // what only it may learn
	told  []string // the words of others that its ACLs let it learn
}

// world is a cluster of barnabas init. outsider has Read on the first topic of shop.
type world struct {
	*fixture.Secured
	t                    *testing.T
	seed                 uint64
	shop, bank, outsider *party
	topicIDs             [][16]byte
	proxy                string
	http                 *http.Client
	roots                *x509.CertPool

	reported sync.Map // the leaks that have failed the test
}

func (w *world) parties() []*party { return []*party{w.shop, w.bank, w.outsider} }

func newParty(random *rand.Rand, machine int, isTeam bool) *party {
	p := &party{address: fmt.Sprint("127.0.0.", machine)}
	p.words = append(p.words, p.address)
	word := func(kind string) string {
		p.words = append(p.words, fmt.Sprintf("%s%08x", kind, random.Uint32()))
		return p.words[len(p.words)-1]
	}

	if isTeam {
		p.team, p.prefix, p.contact = word("team"), word("prefix")+".", word("contact")
		p.topics = []string{p.prefix + word("topic"), p.prefix + word("topic"), "dlq." + p.prefix + word("topic")}
		for range p.topics {
			p.values, p.schemata = append(p.values, word("value")), append(p.schemata, word("schema"))
		}
	}
	p.user, p.clientID = word("user"), word("client")
	p.group, p.transactionalID = p.prefix+word("group"), p.prefix+word("transaction")
	return p
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, seed: testseed.New(t), roots: x509.NewCertPool()}
	random := rand.New(rand.NewPCG(w.seed, 0))
	w.shop, w.bank, w.outsider = newParty(random, 71, true), newParty(random, 72, true), newParty(random, 73, false)
	shared := strings.TrimPrefix(w.shop.topics[0], w.shop.prefix)
	w.outsider.told = []string{w.shop.team, w.shop.contact, strings.TrimSuffix(w.shop.prefix, "."), shared, w.shop.values[0], w.shop.schemata[0]}

	w.Secured = fixture.Init(t, 1, fixture.OnDisks(128), runInHome,
		fixture.With("log.index.size.max.bytes=4096", "group.initial.rebalance.delay.ms=0"))
	ca, err := os.ReadFile(filepath.Join(w.Out, "ca.pem"))
	fixture.Check(t, err)
	w.roots.AppendCertsFromPEM(ca)
	w.http = &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: w.roots}}}
	t.Cleanup(w.http.CloseIdleConnections)

	w.declare()
	w.work()

	announcement := regexp.MustCompile(`The REST proxy is at (\S+)\n`)
	proxy := real.Start(t, "rest-proxy", w.Command("rest-proxy --listen 127.0.0.1:0 --login"))
	proxy.UntilRunning(time.Minute, "the proxy's address", func() bool { return announcement.MatchString(proxy.Output()) })
	w.proxy = strings.TrimSuffix(announcement.FindStringSubmatch(proxy.Output())[1], "/")
	return w
}

// runInHome starts a node beside its log directory, where its files are once OnDisks has moved that.
func runInHome(_ testing.TB, n *fixture.Node) {
	start := n.In
	n.In = func(cmd *exec.Cmd) *exec.Cmd {
		cmd = start(cmd)
		cmd.Dir = n.Home()
		return cmd
	}
}

// declare creates the users, the teams with their roles, and the topics with their schemas.
func (w *world) declare() {
	admin := w.Admin()
	for _, p := range w.parties() {
		w.addUser(p.user)
		p.User = w.Login(p.user, password)
	}

	declared := "teams:\n"
	for _, p := range []*party{w.shop, w.bank} {
		declared += fmt.Sprintf("  - {name: %s, prefixes: [%s], contact: %s, limits: {max.total.partitions: 20}, "+
			"applications: [\"User:%[4]s\"], deployers: [\"User:%[4]s\"]}\n", p.team, p.prefix, p.contact, p.user)
	}
	file := filepath.Join(w.t.TempDir(), "teams.yaml")
	fixture.Check(w.t, os.WriteFile(file, []byte(declared), 0o600))
	w.Run(fmt.Sprintf("acls add --allow-principal User:%s --operation Read --topic %s --group %s", w.outsider.user, w.shop.topics[0], w.outsider.group))
	w.Run("apply " + file)

	for _, p := range []*party{w.shop, w.bank} {
		for i, topic := range p.topics {
			created, err := admin.CreateTopic(w.t.Context(), 1, 1, nil, topic)
			fixture.Check(w.t, err)
			w.topicIDs = append(w.topicIDs, created.ID)

			schema := fmt.Sprintf(`{"schema": %q}`, fmt.Sprintf(`{"type": "record", "name": %q, "fields": []}`, p.schemata[i]))
			w.Eventually(func() error {
				if body := w.call(p, "POST", w.registry()+"/subjects/"+topic+"-value/versions", "", schema); !strings.Contains(body, `"id"`) {
					return fmt.Errorf("register a schema: %s", body)
				}
				return nil
			})
		}
	}
}

func (w *world) addUser(name string) {
	w.Run(fmt.Sprintf("configs alter --user %s --add-config SCRAM-SHA-512=[password=%s]", name, password))
}

// application returns a client with the party's id and address.
func (w *world) application(p *party, options ...kgo.Opt) *kgo.Client {
	dialer := tls.Dialer{NetDialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(p.address)}}, Config: &tls.Config{RootCAs: w.roots}}
	return p.Client(append(options, kgo.ClientID(p.clientID), kgo.Dialer(dialer.DialContext))...)
}

// work leaves records, an open transaction, members, offsets, denials and a failed login on the broker.
func (w *world) work() {
	ctx, cancel := context.WithTimeout(w.t.Context(), 3*time.Minute)
	defer cancel()

	for _, p := range []*party{w.shop, w.bank} {
		producer := w.application(p)
		for i, topic := range p.topics {
			fixture.Check(w.t, producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(p.values[i])}).FirstErr())
		}
		transactor := w.application(p, kgo.TransactionalID(p.transactionalID), kgo.TransactionTimeout(10*time.Minute))
		fixture.Check(w.t, transactor.BeginTransaction())
		fixture.Check(w.t, transactor.ProduceSync(ctx, &kgo.Record{Topic: p.topics[1]}).FirstErr())
	}

	// The topic's problem then names a client.
	backdated := &kgo.Record{Topic: w.shop.topics[0], Timestamp: time.Now().AddDate(-1, 0, 0)}
	fixture.Check(w.t, w.application(w.shop).ProduceSync(ctx, backdated).FirstErr())

	for p, topic := range map[*party]string{w.shop: w.shop.topics[0], w.bank: w.bank.topics[0], w.outsider: w.shop.topics[0]} {
		consumer := w.application(p, kgo.ConsumerGroup(p.group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.FetchMaxWait(time.Second))
		fixture.Check(w.t, consumer.PollFetches(ctx).Err())
		fixture.Check(w.t, consumer.CommitUncommittedOffsets(ctx))
	}

	for _, p := range []*party{w.bank, w.outsider} {
		admin := kadm.NewClient(w.application(p))
		if _, err := admin.ListEndOffsets(ctx, w.shop.topics[1]); err == nil {
			w.t.Fatalf("%s listed the offsets of %s, want a denial", p.user, w.shop.topics[1])
		}
	}
	w.Login(w.bank.user, "wrong").Fails("topics list")
}

func (w *world) registry() string { return "https://" + w.Address(1, fixture.RegistryPort) }

// call returns the response to an HTTP request, or its error. Without a token, it sends the party's password.
func (w *world) call(p *party, method, url, token, body string) string {
	request, err := http.NewRequestWithContext(w.t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	request.Header.Set("Content-Type", "application/json")
	request.SetBasicAuth(p.user, password)
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}

	response, err := w.http.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return fmt.Sprint(response.Status, response.Header, string(text), err)
}

// check fails the test if a response tells a party a word that is not for it, and that its request did not have.
func (w *world) check(p *party, what, request, response string) {
	hidden := []string{w.Nodes[0].Disk.Path}
	for _, other := range w.parties() {
		if other != p {
			hidden = append(hidden, other.words...)
		}
	}

	for _, word := range hidden {
		at := strings.Index(response, word)
		if at < 0 || strings.Contains(request, word) || slices.Contains(p.told, word) {
			continue
		}
		if _, again := w.reported.LoadOrStore(p.user+what, true); !again {
			w.t.Errorf("%s tells %s of %s, which its ACLs hide\nrequest:  %.300q\nresponse: %.600q", what, p.user, word, request, response[max(0, at-300):])
		}
	}
}
