//go:build interop

package migration

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"barnabas/internal/java/properties"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// quorumSettings adds the page's properties to a machine's.
func (s *site) quorumSettings(m *machine) settings {
	page, err := os.ReadFile("../../../" + quorumPage)
	fixture.Check(s.t, err)
	block := regexp.MustCompile("(?s)```properties\n(.*?)```").FindStringSubmatch(string(page))[1]
	added, err := properties.Read(strings.NewReader(block))
	fixture.Check(s.t, err)
	p := m.properties.with("zookeeper.connect", "keeper.listen="+m.keeper)
	maps.Copy(p, added)
	var voters []string
	for _, voter := range s.machines {
		voters = append(voters, fmt.Sprintf("%d@%s", voter.id, voter.controller))
	}
	p["node.id"] = strconv.Itoa(m.id)
	p["controller.quorum.voters"] = strings.Join(voters, ",")
	p["listeners"] = m.listeners() + ",CONTROLLER://" + m.controller
	p["listener.security.protocol.map"] += ",PLAINTEXT:PLAINTEXT"
	return p
}

// checkBeforehand returns the output of the last machine's check.
func (s *site) checkBeforehand() (output string) {
	for _, m := range s.machines {
		s.write(m, "quorum.properties", s.quorumSettings(m))
		output = s.await(m, s.lines(quorumPage, "barnabas check-config")[0], "can be replaced now")
	}
	return output
}

func (s *site) copyZooKeeper(to *machine) {
	to.zkCopy = s.t.TempDir()
	s.run(to, "cp -R '"+s.zkHome+`'/zk-* "$copy"`)
}

// moveToQuorum follows the page from the stop to the start. It imports on the last machine.
func (s *site) moveToQuorum() {
	last := s.machines[len(s.machines)-1]
	s.stop(s.machines...)
	s.await(last, s.lines(quorumPage, "barnabas zookeeper-shell")[0], "[]")
	s.zk.Stop()
	s.copyZooKeeper(last)
	fixture.Contains(s.t, s.follow(last, quorumPage, "barnabas zookeeper import"), "at /kafka, last changed", "orders", " 0 sessions")
	for _, m := range s.machines {
		s.follow(m, quorumPage, "mv server.properties")
		s.follow(m, quorumPage, "mv quorum.properties")
	}
	s.start(s.machines...)
	s.connect = last.keeper
}

func (s *site) verifyQuorum() {
	fixture.Lacks(s.t, s.awaitHealthy(), "can lose data")
	fixture.Contains(s.t, s.follow(s.machines[0], quorumPage, "barnabas metadata-quorum"), "Leader")
}

// exportNewest stops the quorum, and returns the directory with the export of its newest voter.
func (s *site) exportNewest() string {
	s.stop(s.machines...)
	position := func(m *machine) (numbers []int) {
		report := s.follow(m, backPage, "barnabas metadata-quorum")
		for _, match := range regexp.MustCompile(`(?:Term|Index):\s+(\d+)`).FindAllStringSubmatch(report, -1) {
			number, _ := strconv.Atoi(match[1])
			numbers = append(numbers, number)
		}
		return numbers
	}
	newest := slices.MaxFunc(s.machines, func(a, b *machine) int { return slices.Compare(position(a), position(b)) })
	s.follow(newest, backPage, "barnabas zookeeper export")
	return filepath.Join(newest.home, "exported")
}

func TestAClusterMovesToAQuorumAndBack(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	first := s.machines[0]
	s.useApache()
	s.start(s.machines...)
	h := newHistory(s)
	s.Run("features disable --feature transaction.version")

	fixture.Contains(t, s.checkBeforehand(), "set group.initial.rebalance.delay.ms=3000", "set log.flush.transactions=false",
		"log.flush.visible.topics changes from none to .*; to keep it, set log.flush.visible.topics=none",
		"set group.coordinator.rebalance.protocols=classic", "inter.broker.protocol.version: Ignored")
	for mistake, want := range map[string]string{
		"node.id=2":              "node.id",
		"log.dirs=date":          "data is missing",
		"authorizer.class.name":  "ACLs would no longer be enforced",
		"super.users=User:admin": "could not join",
		"listeners=" + first.listeners() + ",CONTROLLER://" + first.keeper: "but this node listens on",
		"listeners=" + first.listeners() + ",CONTROLLER://" + s.zk.Addr:    "is in use",
	} {
		s.write(first, "wrong.properties", s.quorumSettings(first).with(mistake))
		s.fails(first, "barnabas check-config wrong.properties --replaces server.properties --cluster", want)
	}
	s.copyZooKeeper(first)
	importLine := s.lines(quorumPage, "barnabas zookeeper import")[0]
	s.fails(first, importLine, "brokers [1 2 3] are registered")
	s.fails(first, strings.Replace(importLine, `--from-logs "$copy/zk-logs"`, "", 1), "transaction logs are missing", "--from-logs")
	s.fails(first, "barnabas zookeeper --dir $copy/zk-data --listen "+first.keeper, "transaction logs are missing")

	h.legInTransactions("to a quorum", func() {
		s.moveToQuorum()
		s.verifyQuorum()
	})
	if features := s.Run("features describe"); !regexp.MustCompile(`transaction.version.*FinalizedVersionLevel: 0`).MatchString(features) {
		t.Errorf("transactions v2 did not stay off:\n%s", features)
	}

	// The former ZooKeeper's files, without another JVM.
	s.run(first, fmt.Sprintf("barnabas zookeeper import --from '%s/zk-data' --from-logs '%[1]s/zk-logs' --dir former", s.zkHome))
	s.serve(filepath.Join(first.home, "former"), s.zk.Addr)
	h.leg("back to an external ZooKeeper", func() {
		exported := s.exportNewest()
		for _, m := range s.machines {
			const checksums = "find data -type f -exec cksum {} + | sort"
			before := s.run(m, checksums)
			s.fails(m, "barnabas start server.properties.zookeeper", "metadata has moved", "remove .barnabas_move")
			fixture.Equal(t, []string{s.run(m, checksums)}, before)
			s.follow(m, quorumPage, "mv data/barnabas.keeper")
		}
		s.fails(first, "barnabas check-config server.properties.zookeeper --cluster", "metadata has moved")
		s.use(s.serve(exported, "127.0.0.1:"+real.FreePort(t)), "")
		s.await(first, s.lines(backPage, "barnabas zookeeper-shell")[0], "[]")
		s.start(s.machines...)
	})

	// Rebuilt metadata is no former ZooKeeper.
	s.stop(s.machines...)
	s.use(real.StartKeeper(t), "")
	s.run(first, fmt.Sprintf("barnabas rebuild-metadata server.properties --with '%s/data' --with '%s/data' --execute", s.machines[1].home, s.machines[2].home))
	s.start(s.machines...)
	s.awaitHealthy()
	h.checkRecords()
}

func TestAnAbandonedImportMustBeMovedAway(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	m := s.machines[0]
	former := s.serve(filepath.Join(m.home, "former"), "127.0.0.1:"+real.FreePort(t))
	s.use(former, "")
	s.start(m)
	s.stop(m)
	s.run(m, "barnabas zookeeper import --from former --chroot / --dir data/barnabas.keeper")
	s.fails(m, "barnabas start server.properties", "holds an unused import")

	s.follow(m, quorumPage, "mv data/barnabas.keeper")
	s.start(m)
	fixture.Contains(t, s.checkBeforehand(), "transactions v2 turn on")
	s.Run("features disable --feature transaction.version")
	fixture.Lacks(t, s.checkBeforehand(), "transactions v2 turn on")
	abandoned := strings.TrimSpace(s.run(m, "echo abandoned.*/barnabas.keeper"))
	s.write(m, "quorum.properties", s.quorumSettings(m).with("keeper.dir="+abandoned))
	s.fails(m, s.lines(quorumPage, "barnabas check-config")[0], "older than the running cluster's")
}

func TestABrokerKeepsItsSessionThroughAStandaloneTakeover(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	m := s.machines[0]
	s.useApache()
	s.configure("zookeeper.session.timeout.ms=40000")
	s.start(m)
	s.zk.Stop()
	s.copyZooKeeper(m)
	fixture.Contains(t, s.run(m, "barnabas zookeeper import --from $copy/zk-data --from-logs $copy/zk-logs --dir taken"), "Brokers [1] are registered")
	s.serve(filepath.Join(m.home, "taken"), s.zk.Addr)
	s.CreateTopic("orders", 1)
	fixture.Lacks(t, m.Output(), "session expired")
}

// BenchmarkMoveToAQuorum times the move from the stop until each of 1,000 partitions has acknowledged a write.
func BenchmarkMoveToAQuorum(b *testing.B) {
	const partitions = 1000
	for range b.N {
		b.StopTimer()
		s := newSite(b, 3)
		s.useApache()
		s.start(s.machines...)
		s.CreateTopic("orders", partitions, "min.insync.replicas=2")
		producer := s.Client()
		writeToAll := func() {
			var records []*kgo.Record
			for index := range int32(partitions) {
				records = append(records, &kgo.Record{Topic: "orders", Partition: index, Value: []byte("v")})
			}
			s.SendRecords(producer, records...)
		}
		writeToAll()
		s.checkBeforehand()
		b.StartTimer()
		s.moveToQuorum()
		writeToAll()
		b.StopTimer()
		s.stop(s.machines...)
	}
	b.ReportMetric(b.Elapsed().Seconds()/float64(b.N), "s-without-writes")
}
