//go:build interop

package ui

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
	"barnabas/test/support/fixture"
	"barnabas/test/support/journals"
	"barnabas/test/support/real"

	"github.com/prometheus/procfs"
)

// writePast gives a broker the past that browser/charts.js expects: an idle day four days ago, and 26 busy hours.
func writePast(t *testing.T, dir string, node int32, now time.Time) {
	ago := func(minutes int) int64 { return now.Add(-time.Duration(minutes) * time.Minute).UnixMilli() }
	noise := rand.New(rand.NewPCG(1, uint64(node)))
	traffic := func(kibPerSecond float64) eventreq.Traffic {
		in := int64(kibPerSecond * 1024 * 60)
		return eventreq.Traffic{In: in, Out: 2 * in, Records: in / 512}
	}

	var figures journals.Lines
	for hours := 4 * 24; hours > 3*24; hours-- { // an idle broker writes one line an hour
		figures.AddFigures(eventreq.Figures{Time: ago(60 * hours), Disk: 20})
	}
	for m := 26 * 60; m > 0; m-- {
		if node == 3 && m <= 16*60 && m > 15*60 {
			continue
		}
		load := (1 + 0.55*math.Cos(2*math.Pi*float64(m-120)/(24*60))) * (0.95 + 0.1*noise.Float64())
		f := eventreq.Figures{Time: ago(m), Disk: 40 + int(node) - m/120, Topics: map[string]eventreq.Traffic{
			"shop.orders": traffic(60 * load), "bank.cards": traffic(300 * load), "": traffic(40 * load),
		}}
		if m <= 9*60 && m > 8*60+20 {
			flood := traffic(512)
			flood.User, flood.Client = "User:alice", "backfill"
			f.Topics["shop.orders"] = flood
		}
		if m <= 3*60 && m > 2*60 {
			f.Topics["shop.returns"] = traffic(1)
		}
		if node == 1 && m <= 9*60 {
			f.Lag = map[string]int64{"shop.billing": int64(max(100, 90_000-1500*max(m-8*60, (8*60-m)/2))), "bank.audit": 7}
		}
		figures.AddFigures(f)
	}
	figures.Write(t, dir, "figures_older")

	var runs, changes journals.Lines
	run := func(minutes int, kind string) {
		runs.AddEvent(eventreq.Event{Time: ago(minutes), Node: node, Kind: kind, Resource: problem.Node(node), Text: "0.14.0"})
	}
	change := func(minutes int, user, topic, retention string) {
		changes.AddEvent(eventreq.Event{
			Time: ago(minutes), Node: node, Kind: eventreq.Change, Resource: problem.Topic(topic), User: user,
			Text: "IncrementalAlterConfigs", Values: []eventreq.Value{{Name: "retention.ms", Old: "604800000", New: retention}},
		})
	}
	run(8*24*60, eventreq.Started)
	change(8*24*60, "User:carol", "bank.cards", "86400000") // the history is complete only from each file's first line on
	switch node {
	case 1:
		change(8*60+30, "User:alice", "shop.orders", "259200000")
	case 2:
		change(20*60, "User:carol", "bank.cards", "2592000000")
	case 3:
		run(16*60, eventreq.Stopped)
		run(15*60, eventreq.Started)
	}
	runs.Write(t, dir, "cluster_older")
	changes.Write(t, dir, "changes_older")
}

func TestChartsShowThePastAndOnlyThatOfAMembersTeam(t *testing.T) {
	t.Parallel()
	zookeeper := real.StartKeeper(t).Addr
	now := time.Now().Truncate(time.Minute)
	var brokers []*real.BarnabasBroker
	var sasl string
	for id := 3; id > 0; id-- {
		sasl = "127.0.0.1:" + real.FreePort(t)
		b := real.Barnabas(t, id, brokerProperties(3, "zookeeper.connect="+zookeeper, "super.users=User:ANONYMOUS;User:admin", "balance.disk.limit.percent=100",
			"listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+sasl, "sasl.enabled.mechanisms=PLAIN", plainUsers, "min.insync.replicas=2", "default.replication.factor=3")...)
		writePast(t, b.Dir, int32(id), now)
		brokers = append(brokers, b)
	}
	awaitBrokers(t, brokers[0].Addr, 3)

	operator := fixture.UserOf(t, brokers[0].Addr)
	for _, topic := range []string{"shop.orders", "shop.returns", "bank.cards"} {
		operator.Run("topics create " + topic + " --partitions 6 --replication-factor 3")
	}
	operator.Commit("shop.billing", "shop.orders", 0, 0)
	operator.Run("configs alter --broker-defaults --add-config team.shop.prefixes=shop.,team.bank.prefixes=bank.")
	operator.Run("acls add --allow-principal User:alice --operation Read --operation DescribeConfigs --topic shop. --group shop. --resource-pattern-type prefixed")
	operator.Run("acls add --allow-principal User:reader --operation Read --topic shop.orders")

	ui := startUI(t, sasl, "--login", "--command-config", fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN"))
	browse(t, "charts.js", "UI="+urlOf(ui), fmt.Sprint("NOW=", now.UnixMilli()))
	for _, b := range brokers {
		fixture.Lacks(t, b.Output(), "authorization denied")
	}
}

//tier:release produces at the pace of the written past, for the README's picture
func TestTheOverviewHasThePresentBesideThePast(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, fixture.With("balance.disk.limit.percent=100", "min.insync.replicas=2", "default.replication.factor=3"))
	for _, topic := range []string{"shop.orders", "shop.returns", "bank.cards"} {
		c.Run("topics create " + topic + " --partitions 12")
	}
	for _, n := range c.Nodes {
		writePast(t, n.Dir, int32(n.ID), time.Now().Truncate(time.Minute))
	}
	real.Start(t, "producer", c.Command("producer-perf-test --topic bank.cards --num-records 1000000 --record-size 500 --throughput 3500"))
	browse(t, "picture.js", "UI="+urlOf(startUI(t, c.Nodes[0].Addr, "--allow-writes")))
}

//tier:release fills a disk for 15 seconds
func TestADisksChartContinuesToItsForecast(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.OnDisks(128), fixture.With("balance.disk.limit.percent=100", "history.interval.ms=150", "log.index.size.max.bytes=4096"))
	c.CreateTopic("clicks", 1, "retention.ms=-1")
	real.Start(t, "producer", c.Command("producer-perf-test --topic clicks --num-records 1000 --record-size 100000 --throughput 20"))
	c.Await("status", "disk-filling")
	browse(t, "forecast.js", "UI="+urlOf(startUI(t, c.Bootstrap)))
}

// BenchmarkChartsOfAFullWeek times each page with seven days of charts, on three nodes with 1,000 topics and full journals.
func BenchmarkChartsOfAFullWeek(b *testing.B) {
	c := fixture.Start(b, 3, fixture.With("balance.disk.limit.percent=100", real.PatientPeers))
	var names []string
	for i := range 1000 {
		names = append(names, fmt.Sprint("orders.payments.", i))
	}
	admin := c.Admin()
	admin.SetTimeoutMillis(120_000)
	created, err := admin.CreateTopics(b.Context(), 1, 3, nil, names...)
	must(b, err, created.Error())
	c.Commit("billing-service-1", names[1], 0, 0)

	ui := startUI(b, c.Bootstrap)
	var brokers []int
	for _, n := range c.Nodes {
		journals.FillWeek(b, n.Dir, int32(n.ID))
		brokers = append(brokers, n.PID())
	}

	for page, route := range map[string]string{
		"overview": "overview?past=7d",
		"topic":    "topic?name=orders.payments.1&tab=traffic&past=7d",
		"group":    "group?name=billing-service-1&past=7d",
		"broker":   "broker?name=1&past=7d",
	} {
		b.Run(page, func(b *testing.B) {
			const loads = 3
			var median struct{ Millis, RequestMillis, Bytes float64 }
			brokersBefore, uiBefore := cpuSeconds(b, brokers...), cpuSeconds(b, ui.PID())
			for b.Loop() {
				must(b, json.Unmarshal([]byte(browse(b, "chart-times.js", "UI="+urlOf(ui), "ROUTE="+route, fmt.Sprint("LOADS=", loads))), &median))
			}
			b.ReportMetric(median.Millis, "drawn-ms")
			b.ReportMetric(median.RequestMillis, "request-ms")
			b.ReportMetric(median.Bytes/1e3, "response-kB")
			b.ReportMetric((cpuSeconds(b, brokers...)-brokersBefore)/float64(b.N*loads*len(brokers)), "broker-cpu-s/load")
			b.ReportMetric((cpuSeconds(b, ui.PID())-uiBefore)/float64(b.N*loads), "ui-cpu-s/load")
		})
	}
}

func cpuSeconds(b *testing.B, pids ...int) (sum float64) {
	for _, pid := range pids {
		proc, err := procfs.NewProc(pid)
		must(b, err)
		stat, err := proc.Stat()
		must(b, err)
		sum += stat.CPUTime()
	}
	return sum
}
