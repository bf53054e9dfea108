//go:build interop

package history

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/api"
	"barnabas/internal/protocol/eventreq"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEveryAuditedAPIHasAGenerator(t *testing.T) {
	generated := strings.Fields(strings.Join(slices.Collect(maps.Keys(generators)), " "))
	for _, a := range api.All() {
		// Brokers send the others as they carry out these changes, and must add none to the history.
		betweenBrokers := strings.HasPrefix(a.Access.String(), "ClusterAction")
		if want := a.Audit != nil && !betweenBrokers; slices.Contains(generated, a.Name) != want {
			t.Errorf("%s has a generator: %t, want %t", a.Name, !want, want)
		}
	}
}

func TestEachChangeAppearsOnceAndOnlyToWhoMaySeeIt(t *testing.T) {
	w := newWorld(t)
	rounds := 2
	if load.Soak() {
		rounds = 20
	}

	var restarts []string
	for round := range rounds {
		names := slices.Sorted(maps.Keys(generators))
		w.random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		restartAt := w.random.IntN(len(names))
		for i, name := range names {
			generators[name](w, pick(w, w.teams()))
			if i == restartAt {
				restarts = append(restarts, w.restart(pick(w, w.Nodes), round%2 == 0))
			}
		}
	}
	w.checkChanges()
	w.checkRestarts(restarts)

	auditor := w.newAuditor()
	w.leaveTraces()
	w.checkInsiders()
	w.checkAuditor(auditor)
	w.checkSecrets()
}

func describeStart(node int32, afterKill bool) string {
	return fmt.Sprintf("node %d started, after a kill: %t", node, afterKill)
}

func (w *world) restart(n *fixture.Node, kill bool) (description string) {
	if kill {
		w.awaitStored(n)
		n.Kill()
	} else if status := n.Stop(); status != 0 {
		w.t.Fatalf("exit status of node %d = %d, want 0", n.ID, status)
	}
	w.Start(n)

	// A request on a connection that is already broken would fail after the broker may have served it.
	for _, p := range append(w.teams(), w.admin) {
		id := p.client.OptValue(kgo.ClientID).(string)
		p.client.Close()
		p.client = p.Client(kgo.ClientID(id))
	}
	return describeStart(int32(n.ID), kill)
}

// awaitStored closes the moment in which a kill loses an event, since no response waits for the journal.
func (w *world) awaitStored(n *fixture.Node) {
	w.Eventually(func() error {
		out, err := w.read(w.admin, n, eventreq.Request{All: true})
		changes := slices.DeleteFunc(out.Events, func(e eventreq.Event) bool { return e.Kind != eventreq.Change })
		if lines := strings.Count(w.stored(n, "changes")+w.stored(n, "routine"), "\n"); err == nil && lines < len(changes) {
			return fmt.Errorf("node %d has stored %d changes, want %d", n.ID, lines, len(changes))
		}
		return err
	})
}

func (w *world) checkChanges() {
	surplus := map[string]int{}
	for _, line := range w.ledger {
		surplus[line]--
	}
	for _, e := range w.history(w.admin, eventreq.Request{Since: w.began}).Events {
		if e.Kind == eventreq.Change {
			surplus[describeEvent(e)]++
		}
	}
	for _, line := range slices.Sorted(maps.Keys(surplus)) {
		if n := surplus[line]; n != 0 {
			w.t.Errorf("the history has %+d of: %s", n, line)
		}
	}

	denied := map[string]int{}
	for _, e := range w.history(w.admin, eventreq.Request{Since: w.began, All: true}).Events {
		if e.Routine && e.Outcome != "" {
			denied[e.User+" "+e.Text]++
		}
	}
	for _, line := range w.rejected {
		if denied[line]--; denied[line] < 0 {
			w.t.Errorf("the routine events lack the rejection of %s", line)
		}
	}
}

func (w *world) checkRestarts(want []string) {
	slices.Sort(want)
	w.Eventually(func() error {
		var got []string
		for _, e := range w.history(w.admin, eventreq.Request{Since: w.began}).Events {
			if e.Kind == eventreq.Started {
				got = append(got, describeStart(e.Node, e.LastSeen != 0))
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("starts = %q, want %q", got, want)
		}
		return nil
	})
}

// newAuditor may read the cluster's history, and describe shop's topics and bank's groups, but no configs of those.
func (w *world) newAuditor() *party {
	p := w.newUser("auditor")
	add := "acls add --allow-principal User:" + p.name + " --operation Describe "
	w.Run(add + "--resource-pattern-type prefixed --topic " + w.shop.prefix + " --group " + w.bank.prefix)
	w.Run(add + "--operation DescribeConfigs --cluster")
	return p
}

// leaveTraces has each team appear in every kind of event and figure, and in the other team's.
func (w *world) leaveTraces() {
	for i, p := range w.teams() {
		other := w.teams()[1-i]
		w.deleteTopic(p)
		w.addAndRemoveACL(p)
		w.rewindAndDeleteGroup(p)

		// The other team is this topic's only writer, and tries to delete it.
		shared := w.createTopic(p).name
		w.Run("acls add --allow-principal User:" + other.name + " --operation Write --topic " + shared)
		w.Eventually(func() error { return other.client.ProduceSync(w.Context(), &kgo.Record{Topic: shared}).FirstErr() })
		other.Fails("topics delete --yes " + shared)
		w.commit(p, p.prefix+w.word("lagging"), shared, 0)
	}

	// A command's values, and a rejected secret.
	w.Output("restore --topic " + w.shop.topics[0].name + " --as " + w.bank.named[0] + "-restored")
	w.Output("configs alter --broker 1 --add-config listener.name.none.ssl.key.password=" + secretMark + "-of-a-key")

	// Somebody has a wrong password, and somebody else types theirs in place of their name.
	for _, name := range []string{w.bank.name, secretMark + "-as-a-name"} {
		if _, err := w.Login(name, secretMark+"-wrong").Client().Broker(1).Request(w.Context(), new(kmsg.MetadataRequest)); err == nil {
			w.t.Fatalf("%s logged in with a wrong password", name)
		}
	}

	w.Eventually(func() error {
		all, traces := w.history(w.admin, eventreq.Request{}), map[string]bool{}
		for _, f := range all.Figures {
			for _, p := range w.teams() {
				traces["writer of "+p.name] = traces["writer of "+p.name] || f.Topics[p.named[len(p.named)-1]].User != ""
				for group := range f.Lag {
					traces["lag of "+p.name] = traces["lag of "+p.name] || strings.HasPrefix(group, p.prefix+"lagging")
				}
			}
		}
		for _, e := range all.Events {
			traces["login as "+e.User] = traces["login as "+e.User] || e.Kind == eventreq.FailedLogins && e.Address != "" && e.Count > 0
		}

		shop, bank := w.shop.name, w.bank.name
		for _, want := range []string{"writer of " + shop, "writer of " + bank, "lag of " + shop, "lag of " + bank, "login as User:" + bank, "login as "} {
			if !traces[want] {
				return fmt.Errorf("the admin's history lacks the %s", want)
			}
		}
		return nil
	})
}

func (w *world) checkInsiders() {
	for i, p := range w.teams() {
		other, text := w.teams()[1-i], w.everything(p)
		w.checkHides(p, text, other.name, other.prefix, `"disk"`, eventreq.FailedLogins, `"kind": "node"`, `"kind": "acl"`)
		w.checkShows(p, text, slices.Concat(p.named, p.configs, []string{eventreq.Outsider, p.prefix + "lagging"})...)

		// A selection must not confirm a guess.
		if found := w.history(p, eventreq.Request{User: other.name, All: true}).Events; len(found) > 0 {
			w.t.Errorf("%s finds %+v by the name of an outsider, want nothing", p.name, found)
		}
	}
}

func (w *world) checkAuditor(p *party) {
	text := w.everything(p)
	w.checkHides(p, text, slices.Concat(w.bank.named, w.bank.configs, w.shop.configs, []string{w.shop.prefix + "group", w.shop.prefix + "lagging"})...)
	w.checkShows(p, text, slices.Concat(w.shop.named, []string{w.bank.prefix + "group", w.bank.prefix + "lagging", eventreq.FailedLogins})...)
}

func (w *world) checkSecrets() {
	w.checkHides(w.admin, w.everything(w.admin), w.secrets...)
	for _, n := range w.Nodes {
		fixture.Lacks(w.t, w.stored(n, "*"), w.secrets...)
	}
}

func (w *world) checkHides(p *party, text string, words ...string) {
	w.t.Helper()
	for _, word := range words {
		if at := strings.Index(text, word); at >= 0 {
			w.t.Errorf("%s learns of %s:\n%.900s", p.name, word, text[max(0, at-600):])
		}
	}
}

func (w *world) checkShows(p *party, text string, words ...string) {
	w.t.Helper()
	for _, word := range words {
		if !strings.Contains(text, word) {
			w.t.Errorf("the history of %s lacks %s", p.name, word)
		}
	}
}
