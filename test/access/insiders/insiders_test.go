//go:build interop

package insiders

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

// probe runs the steps as each party, all parties at once.
func (w *world) probe(steps ...func(*prober)) {
	var probing sync.WaitGroup
	for i, party := range w.parties() {
		p := &prober{world: w, as: party, random: rand.New(rand.NewPCG(w.seed, uint64(i+1))), broker: party.Client().Broker(1)}
		probing.Go(func() {
			for _, step := range steps {
				step(p)
			}
		})
	}
	probing.Wait()
}

// shows runs a command that must succeed and print the parts, and checks its output for leaks.
func (w *world) shows(p *party, line string, parts ...string) string {
	w.t.Helper()
	output := p.Succeeds(line, parts...)
	w.check(p, line, line, output)
	return output
}

func TestATeamSeesItselfAndNothingOfAnother(t *testing.T) {
	w := newWorld(t)
	w.probe((*prober).commands)
	w.checkWhatAnInsiderGets()
	w.checkWhatOthersAreDenied()
	w.probe((*prober).schemaRegistry, (*prober).restProxy, (*prober).webUI, (*prober).kafka)

	// This repeats the commands, whose reports now have the failures of all those requests.
	w.checkAFullDisk()
}

func (w *world) checkWhatAnInsiderGets() {
	shop, shared := w.shop, w.shop.topics[0]
	const outsider = "(a client outside the team)"

	w.shows(shop, "teams list", fmt.Sprintf("%s %s %s 3 of 20", shop.team, shop.prefix, shop.contact))
	w.Succeeds("teams list", shop.team, w.bank.team)
	w.shows(shop, "clients --topic "+shared, fmt.Sprintf("writes User:%s %s %s", shop.user, shop.clientID, shop.address), "reads "+outsider)
	w.shows(shop, "clients --topic "+shop.topics[2], shop.clientID)
	w.shows(shop, "clients --failing", "A client outside the team was denied Describe on topic "+shop.topics[1], "You see only")
	w.shows(w.bank, "clients --failing", w.bank.clientID, "denied Describe on a topic whose name is hidden")
	fixture.Lacks(w.t, w.shows(w.bank, "clients"), "failed to log in")
	fixture.Lacks(w.t, w.shows(shop, "why "+shared, "already past retention.ms"), "Could not")

	sizes := shop.Run("topics list --long -o json")
	if want := w.Run("topics list --long -o json --topic .*" + shop.prefix + ".*"); sizes != want || strings.Contains(sizes, `"sizeBytes":null`) {
		w.t.Errorf("an insider's topics = %s, want the sizes that the admin gets: %s", sizes, want)
	}
}

func (w *world) checkWhatOthersAreDenied() {
	shared := w.shop.topics[0]
	w.shows(w.outsider, "teams list", "no team")
	w.shows(w.outsider, "topics list --long -o json", `"sizeBytes":null`)
	w.outsider.Fails("why " + shared)
	w.outsider.Fails("clients --topic "+shared, "DescribeConfigs on the cluster")
	w.outsider.Fails("clients --failing", "DescribeConfigs on the cluster")
	w.shop.Fails("clients --unused-topics 1s", "DescribeConfigs on the cluster")
	w.shop.Fails("log-dirs describe")

	// An insider of one team is an outside consumer of another's topic.
	w.addUser("both")
	w.Run(fmt.Sprintf("acls add --allow-principal User:both --operation Read --topic %s --group %[1]s --resource-pattern-type prefixed", w.bank.prefix))
	w.Run("acls add --allow-principal User:both --operation Read --topic " + shared)
	both := w.Login("both", password)
	both.Await("topics list", shared)
	both.Succeeds("why " + w.bank.topics[0])
	both.Fails("why " + shared)
	both.Fails("clients --topic "+shared, "DescribeConfigs on the cluster")
	fixture.Lacks(w.t, both.Succeeds("clients --failing"), w.shop.prefix, w.shop.user)
	fixture.Lacks(w.t, both.Succeeds("teams list", w.bank.team), w.shop.team)

	// Reading all topics of a team does not suffice without its groups.
	w.Run("acls add --allow-principal User:both --operation Read --resource-pattern-type prefixed --topic " + w.shop.prefix)
	both.Await("topics list", w.shop.topics[1])
	both.Fails("why " + shared)
	fixture.Lacks(w.t, both.Succeeds("teams list", w.bank.team), w.shop.team)
}

func (w *world) checkAFullDisk() {
	w.addUser("auditor")
	w.Run("acls add --allow-principal User:auditor --operation Describe --operation DescribeConfigs --cluster --topic " + w.shop.topics[0])
	large := &kgo.Record{Topic: w.bank.topics[0], Value: make([]byte, 512<<10)}
	w.SendRecords(w.bank.Client(kgo.ProducerBatchCompression(kgo.NoCompression())), large)

	w.Nodes[0].Disk.Fill()
	defer w.Nodes[0].Disk.Free()
	w.shop.Client().Produce(w.t.Context(), &kgo.Record{Topic: w.shop.topics[0], Value: make([]byte, 512<<10)}, nil)
	w.Await("status", "its disk is full; the largest topics: "+w.bank.topics[0]+" (51")
	fixture.Lacks(w.t, w.Login("auditor", password).Await("status", "the largest topics that you may describe: "+w.shop.topics[0]), w.bank.prefix)

	w.shows(w.shop, "why "+w.shop.topics[0], "the disk is almost full: partitions [0] reject writes")
	w.probe((*prober).commands)
}
