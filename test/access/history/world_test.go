//go:build interop

package history

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/eventreq"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

// secretMark is in every secret.
const secretMark = "s3cr3t"

// party is a user. A team's user has all rights on the topics and groups with its prefix.
type party struct {
	fixture.User
	name, prefix string
	client       *kgo.Client

	topics  []*topic // the first is never deleted
	named   []string // the names of all topics that it has ever had
	configs []string // the values of configs that it has set
}

// topic is what the test knows of one.
type topic struct {
	name       string
	partitions int32
	configs    map[string]string
}

// world is three nodes of barnabas init with two teams.
type world struct {
	*fixture.Secured
	t                 *testing.T
	random            *rand.Rand
	admin, shop, bank *party

	began    int64             // when the ledger begins
	ledger   []string          // the changes, as describe gives them
	rejected []string          // the user and action of each request that was meant to fail
	quotas   map[string]string // producer_byte_rate by user
	secrets  []string
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, random: rand.New(rand.NewPCG(testseed.New(t), 0)), quotas: map[string]string{}, secrets: []string{secretMark}}
	w.Secured = fixture.Init(t, 3, fixture.With(
		"history.interval.ms=500", "delegation.token.secret.key="+secretMark+"-of-the-tokens",
		"auto.leader.rebalance.enable=false", "group.initial.rebalance.delay.ms=0", "log.index.size.max.bytes=4096",
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"))
	w.admin = &party{User: w.User, name: "admin", client: w.Client(kgo.ClientID("adminclient-1"))}
	w.shop, w.bank = w.newUser("shop"), w.newUser("bank")

	declared := "teams:\n"
	for _, p := range w.teams() {
		p.prefix = w.word("prefix") + "."
		declared += fmt.Sprintf("  - {name: %s, prefixes: [%s]}\n", w.word("team"), p.prefix)
	}
	file := filepath.Join(t.TempDir(), "teams.yaml")
	fixture.Check(t, os.WriteFile(file, []byte(declared), 0o600))
	w.Run("apply " + file)
	for _, p := range w.teams() {
		w.Run(fmt.Sprintf("acls add --allow-principal User:%s --operation All --resource-pattern-type prefixed --topic %s --group %[2]s", p.name, p.prefix))
	}

	w.began = time.Now().UnixMilli() + 1
	w.Eventually(func() error { _, err := w.read(w.shop, w.Nodes[0], eventreq.Request{}); return err })
	for _, p := range w.teams() {
		w.createTopic(p)
	}
	return w
}

func (w *world) teams() []*party { return []*party{w.shop, w.bank} }

// word returns a name that nothing else has.
func (w *world) word(kind string) string { return fmt.Sprintf("%s%08x", kind, w.random.Uint32()) }

func pick[T any](w *world, from []T) T { return from[w.random.IntN(len(from))] }

func (w *world) newUser(role string) *party {
	p := &party{name: w.word(role)}
	w.Run(fmt.Sprintf("configs alter --user %s --add-config SCRAM-SHA-512=[password=%s-of-a-user]", p.name, secretMark))
	p.User = w.Login(p.name, secretMark+"-of-a-user")
	p.client = p.Client(kgo.ClientID(w.word(p.name)))
	return p
}

// anyBroker is often not the controller, and then forwards the request.
func (w *world) anyBroker(p *party) kmsg.Requestor { return p.client.Broker(pick(w, w.Nodes).ID) }

// send repeats a request until its response has no error. The attempts that fail are no changes.
func send[R kmsg.Response](w *world, to kmsg.Requestor, request kmsg.Request) (response R) {
	w.t.Helper()
	w.Eventually(func() error {
		r, err := to.Request(w.Context(), request)
		if err == nil {
			response, err = r.(R), firstError(reflect.ValueOf(r))
		}
		if err != nil {
			return fmt.Errorf("%s: %w", kmsg.NameForKey(request.Key()), err)
		}
		return nil
	})
	return response
}

// firstError returns the first ErrorCode in a response, at any depth.
func firstError(v reflect.Value) error {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Slice:
		for _, element := range v.Seq2() {
			if err := firstError(element); err != nil {
				return err
			}
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.Name == "ErrorCode" && value.Int() != 0 {
				return kerr.ErrorForCode(int16(value.Int()))
			}
			if err := firstError(value); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *world) read(p *party, n *fixture.Node, in eventreq.Request) (out eventreq.Response, err error) {
	in.Until = math.MaxInt64
	err = command.Call(w.Context(), p.client.Broker(n.ID).Request, eventreq.Command, in, &out)
	if err == nil && (out.Error != "" || out.Truncated) {
		err = fmt.Errorf("node %d: error = %q, truncated = %t; want a whole history", n.ID, out.Error, out.Truncated)
	}
	return out, err
}

// history returns what all nodes tell a user.
func (w *world) history(p *party, in eventreq.Request) (all eventreq.Response) {
	w.t.Helper()
	for _, n := range w.Nodes {
		w.Eventually(func() error {
			out, err := w.read(p, n, in)
			if err == nil {
				all.Events, all.Figures = append(all.Events, out.Events...), append(all.Figures, out.Figures...)
			}
			return err
		})
	}
	return all
}

// everything returns as text all that a user can read.
func (w *world) everything(p *party) string {
	w.t.Helper()
	text, err := json.MarshalIndent(w.history(p, eventreq.Request{All: true}), "", " ")
	fixture.Check(w.t, err)
	return string(text)
}

// stored returns the content of a node's journals whose names match a pattern.
func (w *world) stored(n *fixture.Node, pattern string) string {
	w.t.Helper()
	paths, err := filepath.Glob(filepath.Join(n.Dir, ".barnabas_history_"+pattern))
	fixture.Check(w.t, err)

	var all strings.Builder
	for _, path := range paths {
		data, err := os.ReadFile(path)
		fixture.Check(w.t, err)
		all.Write(data)
	}
	return all.String()
}
