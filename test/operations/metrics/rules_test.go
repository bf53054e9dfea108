//go:build interop

package metrics

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"
)

// The tests of this file give promtool the shipped rules, with their real durations, and the
// series of a model. Times are in seconds.
const (
	onset    = 5 * 60 // of each story's event
	storyEnd = onset + 20*60
)

// story is what happens to a group that reads three partitions. Zero fields are as for a healthy group.
type story struct {
	produces   func(second int) int            // records for each partition
	consumes   func(second, partition int) int // at most
	absent     func(second int) bool           // the group has no member
	replays    bool                            // at the onset, it goes back to records from before the brokers started
	share      bool
	commitless bool     // until it consumes, it has no commit, and so no lag in records
	visits     []int    // if set, a member joins only for a moment, so many seconds after the onset
	alerts     []string // that fire within ten minutes, and stay
	passing    []string // alerts that fire, and have ended by the end of the story
}

// from returns a rate that changes at the onset.
func from(before, after int) func(int) int {
	return func(second int) int {
		if second < onset {
			return before
		}
		return after
	}
}

func everywhere(rate func(int) int) func(int, int) int {
	return func(second, _ int) int { return rate(second) }
}

func during(seconds int) func(int) bool {
	return func(second int) bool { return onset <= second && second < onset+seconds }
}

func stories() map[string]story {
	const growing, stalled = "BarnabasConsumerGroupLagGrowing", "BarnabasConsumerGroupStalled"
	oneStuck := func(second, partition int) int { return from(1000, 1000*partition)(second) }
	burst := func(second int) int { return map[int]int{onset: 100_000}[second] }
	always := func(int) bool { return true }
	backoff := []int{0, 10, 30, 70, 150, 310, 610, 910}
	hangsForAWhile := func(second, _ int) int {
		if during(600)(second) {
			return 0
		}
		return 45
	}
	repaired := func(second, _ int) int { return from(0, 1000)(second - 300) }

	return map[string]story{
		"hung":                 {consumes: everywhere(from(1000, 0)), alerts: []string{stalled}},
		"first-record":         {consumes: everywhere(from(0, 0)), commitless: true, alerts: []string{growing}},
		"crash-loop":           {absent: always, commitless: true, visits: backoff, alerts: []string{growing}},
		"hung-on-first-record": {absent: always, commitless: true, visits: []int{-200, -100, 0, 100, 200, 300}, alerts: []string{growing}},
		"crashed":              {absent: during(storyEnd), alerts: []string{stalled}},
		"one-partition-stuck":  {consumes: oneStuck, alerts: []string{growing}},
		"30-times-too-slow":    {consumes: everywhere(from(1000, 1)), alerts: []string{growing}},
		"no-workers":           {share: true, absent: during(storyEnd), alerts: []string{"BarnabasShareGroupLagGrowing"}},

		// Neither raises a second alert while it catches up.
		"hung-for-a-while":     {consumes: hangsForAWhile, passing: []string{stalled}},
		"between-nightly-runs": {absent: during(600), consumes: hangsForAWhile, passing: []string{stalled}},

		"repaired": {consumes: repaired, commitless: true, passing: []string{growing}},

		"console-consumer-42": {consumes: everywhere(from(0, 0)), commitless: true},

		"one-look":         {absent: always, commitless: true, visits: []int{0, 30}},
		"healthy":          {},
		"deployment":       {absent: during(180)},
		"queue-deployment": {share: true, absent: during(180)},
		"replay":           {replays: true, consumes: everywhere(from(1000, 60))},
		"nightly-load":     {produces: burst, consumes: everywhere(from(50, 50))},
		"nightly-jobs":     {share: true, produces: burst, consumes: everywhere(from(50, 50))},
	}
}

// modelPartition is a partition with the arrival time of each record that waits.
type modelPartition struct {
	waiting   []int
	committed int
}

func (p *modelPartition) age(second int) int {
	if len(p.waiting) == 0 {
		return 0
	}
	return second - p.waiting[0]
}

func (s story) isAbsent(second int) bool { return s.absent != nil && s.absent(second) }

func (s story) hasSeries(second int) bool {
	isRecent := func(visit int) bool { return during(120)(second - visit) }
	return s.visits == nil || slices.ContainsFunc(s.visits, isRecent)
}

func (s story) advance(p *modelPartition, second, index int, random *rand.Rand) {
	produced, capacity := random.IntN(61), 1000
	if s.produces != nil {
		produced = s.produces(second)
	}
	if s.consumes != nil {
		capacity = s.consumes(second, index)
	}

	if s.replays && second == onset {
		p.waiting = append(make([]int, 100_000), p.waiting...)
	}
	p.waiting = append(p.waiting, slices.Repeat([]int{second}, produced)...)
	if commits := second%5 == 0 && !s.isAbsent(second); commits {
		consumed := min(len(p.waiting), 5*capacity)
		p.waiting = p.waiting[consumed:]
		p.committed += consumed
	}
}

// noSample is the value of a gauge that the broker leaves out.
const noSample = -1

func (s story) gauges(partitions []modelPartition, second int) map[string]int {
	g := map[string]int{"lagging_records": 0, "members": 1}
	if s.isAbsent(second) {
		g["members"] = 0
	}
	for _, p := range partitions {
		g["lag_seconds"] = max(g["lag_seconds"], p.age(second))
		g["max_partition_lag"] = max(g["max_partition_lag"], len(p.waiting))
		g["committed_offsets"] += p.committed
	}
	for _, p := range partitions {
		if p.age(second) > g["lag_seconds"]/2 {
			g["lagging_records"] += len(p.waiting)
		}
	}
	if s.commitless && g["committed_offsets"] == 0 {
		g["max_partition_lag"] = noSample
	}
	return g
}

// recording has each series' values, in promtool's notation.
type recording map[string][]string

func (r recording) add(name string, node int, labels string, value any) {
	series := fmt.Sprintf(`%s{job="barnabas", instance="node%d", %s}`, name, node, labels)
	r[series] = append(r[series], fmt.Sprint(value))
}

// record plays the story. The coordinator moves every few minutes, and then misses a scrape.
func (s story) record(r recording, group string, interval int, random *rand.Rand) {
	prefix := "barnabas_consumer_group_"
	if s.share {
		prefix = "barnabas_share_group_"
	}
	partitions := make([]modelPartition, 3)
	phase := random.IntN(interval)
	tenure := 240 + random.IntN(120)

	for second := range storyEnd + interval {
		for i := range partitions {
			s.advance(&partitions[i], second, i, random)
		}
		if second%interval != phase {
			continue
		}
		for name, value := range s.gauges(partitions, second) {
			for node := range 3 {
				var sample any = "stale"
				if coordinates := second/tenure%3 == node && second%tenure >= interval; coordinates && s.hasSeries(second) && value != noSample {
					sample = value
				}
				r.add(prefix+name, node, fmt.Sprintf(`group=%q, topic="t"`, group), sample)
			}
		}
	}
}

// expectation is a query at a time, and the labels of its results, whose values must be 1.
type expectation struct {
	query  string
	second int
	labels []string
}

func checkRules(t *testing.T, r recording, interval int, expectations ...expectation) {
	type object = map[string]any
	var inputs, checks []object
	for series, values := range r {
		inputs = append(inputs, object{"series": series, "values": strings.Join(values, " ")})
	}
	for _, e := range expectations {
		var samples []object
		for _, labels := range e.labels {
			samples = append(samples, object{"labels": labels, "value": 1})
		}
		checks = append(checks, object{"expr": e.query, "eval_time": fmt.Sprint(e.second, "s"), "exp_samples": samples})
	}

	rules, err := filepath.Abs(alertsFile)
	fixture.Check(t, err)
	step := fmt.Sprint(interval, "s")
	text, err := json.Marshal(object{
		"rule_files": []string{rules}, "evaluation_interval": step,
		"tests": []object{{"interval": step, "input_series": inputs, "promql_expr_test": checks}},
	})
	fixture.Check(t, err)
	file := writeFile(t, filepath.Join(t.TempDir(), "test.yml"), string(text))
	if stdout, stderr, err := real.Try(t, 5*time.Minute, real.Promtool(t, "test", "rules", file)); err != nil {
		t.Errorf("with a scrape every %s: %v\n%s%s", step, err, stdout, stderr)
	}
}

func TestLagAlertsFireForOutagesAndNotForRoutineWork(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	all := stories()
	for _, interval := range []int{15, 60} {
		r := recording{}
		var want, passing []string
		for _, group := range slices.Sorted(maps.Keys(all)) {
			all[group].record(r, group, interval, random)
			for _, alert := range all[group].alerts {
				want = append(want, fmt.Sprintf(`{alertname=%q, group=%q}`, alert, group))
			}
			for _, alert := range all[group].passing {
				passing = append(passing, fmt.Sprintf(`{alertname=%q, group=%q}`, alert, group))
			}
		}
		for node := range 3 {
			r.add("up", node, "", fmt.Sprint("1+0x", storyEnd/interval))
		}

		const firing = `ALERTS{alertstate="firing", group!=""}`
		throughout := fmt.Sprintf("group by (alertname, group) (count_over_time(%s[601s]) > %d)", firing, 600/interval)
		checkRules(t, r, interval,
			// Counting the series shows that no alert has changed its labels, which would notify again.
			expectation{"count by (alertname, group) (count_over_time(" + firing + "[1h]))", storyEnd, slices.Concat(want, passing)},
			expectation{"group by (alertname, group) (" + firing + ")", storyEnd, want},
			expectation{`ALERTS{alertname="BarnabasConsumerGroupStalled", instance=""}`, storyEnd, nil},
			expectation{throughout, storyEnd, want})
	}
}

// Each topic has one group, whose lag in seconds is 0. The topic "markers" is idle, and ends in aborted records.
//
//tier:release runs a cluster to check a report
func TestAHangingTransactionRaisesOneAlert(t *testing.T) {
	const interval, hangsFor = 30, 15 * 60
	r := recording{}
	for second := 0; second <= storyEnd; second += interval {
		var open int
		if during(hangsFor)(second) {
			open = second - onset
		}
		progress := second - open

		r.add("up", 0, "", 1)
		for topic, now := range map[string]struct{ open, lag, committed int }{
			"whole": {open, open, progress}, "one-partition": {open, open, second}, "read-uncommitted": {open, 0, second},
			"markers": {0, 5, 0}, "short-aborted": {5, 5, 0}, "checkpoints": {second % 300, second % 300, second / 300},
		} {
			labels := fmt.Sprintf(`group="g", topic=%q`, topic)
			r.add("barnabas_open_transaction_seconds", 0, fmt.Sprintf("topic=%q", topic), now.open)
			r.add("barnabas_consumer_group_lag_seconds", 0, labels, 0)
			r.add("barnabas_consumer_group_max_partition_lag", 0, labels, now.lag)
			r.add("barnabas_consumer_group_committed_offsets", 0, labels, now.committed)
		}
		r.add("barnabas_open_transaction_seconds", 0, `topic="jobs"`, open)
		r.add("barnabas_share_group_lag", 0, `group="workers", topic="jobs"`, open)

		// A queue with a delay always has a lag.
		for topic, delay := range map[string]int{"jobs-in-a-second": 1, "jobs-in-a-day": 86400} {
			labels := fmt.Sprintf(`group="delayed", topic=%q`, topic)
			r.add("barnabas_open_transaction_seconds", 0, fmt.Sprintf("topic=%q", topic), open)
			r.add("barnabas_share_group_lag", 0, labels, 100+open)
			r.add("barnabas_share_group_delay_seconds", 0, labels, delay)
		}
	}

	want := []string{
		`{alertname="BarnabasConsumerGroupStalled", topic="whole"}`,
		`{alertname="BarnabasTransactionBlocksGroups", topic="one-partition"}`,
		`{alertname="BarnabasTransactionBlocksGroups", topic="jobs"}`,
		`{alertname="BarnabasTransactionBlocksGroups", topic="jobs-in-a-second"}`,
	}
	const firing = `ALERTS{alertstate="firing", topic!=""}`
	checkRules(t, r, interval,
		expectation{"group by (alertname, topic) (" + firing + ")", onset + 600, want},
		expectation{"group by (alertname, topic) (count_over_time(" + firing + "[1h]))", storyEnd, want},
		expectation{firing, storyEnd, nil})
}

// Each queue gets 500 letters at the onset. Its consumer group of replays exists only after a first replay.
func TestDeadLettersRaiseAnAlertThatNamesTheQueue(t *testing.T) {
	const interval, replayAt = 30, onset + 300
	r := recording{}
	for second := 0; second <= storyEnd; second += interval {
		letters := from(0, 500)(second)
		r.add("up", 0, "", 1)
		for queue, total := range map[string]any{"healthy": 0, "failing": letters, "replayed": letters, "waiting": letters, "new": from(-1, 500)(second)} {
			if total == -1 {
				total = "_"
			}
			r.add("barnabas_share_group_dead_letters_total", 0, fmt.Sprintf("group=%q", queue), total)
			r.add("barnabas_share_group_lag", 0, fmt.Sprintf(`group=%q, topic="jobs"`, queue), 0)
		}

		// No queue is called "orders", so that one is an application's group.
		for group, lag := range map[string]int{"waiting": letters, "replayed": letters - from(0, 500)(second-replayAt+onset), "orders": letters} {
			labels := fmt.Sprintf(`group="%s.replay", topic="dlq"`, group)
			r.add("barnabas_consumer_group_lag_seconds", 0, labels, min(lag, 1)*second)
			r.add("barnabas_consumer_group_max_partition_lag", 0, labels, lag)
			r.add("barnabas_consumer_group_committed_offsets", 0, labels, letters-lag)
		}
	}

	letters := func(queue string) string {
		return fmt.Sprintf(`{alertname="BarnabasShareGroupDeadLetters", group=%q}`, queue)
	}
	const stalled = `{alertname="BarnabasConsumerGroupStalled", group="orders.replay"}`
	const firing = `group by (alertname, group) (ALERTS{alertstate="firing", group!=""})`
	checkRules(t, r, interval,
		expectation{firing, onset + 600, []string{letters("failing"), letters("replayed"), letters("waiting"), letters("new"), stalled}},
		expectation{firing, storyEnd, []string{letters("waiting"), stalled}})
}

// recordNodes plays three brokers, of which the first that runs is the controller. A broker that
// is down fails its scrapes or, if its agent is down too, sends nothing.
func recordNodes(interval int, agentsDie bool, isDown func(node, second int) bool) recording {
	r := recording{}
	asNumber := map[bool]int{true: 1}
	for second := 0; second <= storyEnd; second += interval {
		for node := range 3 {
			add := func(name, labels string, value any) {
				switch {
				case !isDown(node, second):
				case agentsDie:
					value = "_"
				case name == "up":
					value = 0
				default:
					value = "stale"
				}
				r.add(name, node, labels, value)
			}

			add("up", "", 1)
			add("barnabas_broker_info", fmt.Sprintf(`broker_id="%d", cluster_id="c"`, node), 1)
			add("kafka_controller_kafkacontroller_activecontrollercount", "", asNumber[node == asNumber[isDown(0, second)]])
			for _, peer := range []int{(node + 1) % 3, (node + 2) % 3} {
				add("barnabas_peer_registered", fmt.Sprintf(`broker_id="%d"`, peer), asNumber[!isDown(peer, second)])
			}
		}
	}
	return r
}

func TestADeadMachineIsNamedAndARollingRestartIsNot(t *testing.T) {
	const now = `group by (alertname, instance) (ALERTS{alertstate="firing"})`
	const ever = `group by (alertname, instance) (count_over_time(ALERTS{alertstate="firing"}[1h]))`
	dies := func(node, second int) bool { return node == 0 && second >= onset }
	restarts := func(node, second int) bool { return during(40)(second - 120*node) }
	named := []string{`{alertname="BarnabasBrokerDown", instance="node0"}`}

	for _, interval := range []int{20, 60} {
		for _, agentsDie := range []bool{false, true} {
			checkRules(t, recordNodes(interval, agentsDie, dies), interval,
				expectation{now, onset + 60, named}, expectation{now, storyEnd, named}, expectation{ever, storyEnd, named})
			checkRules(t, recordNodes(interval, agentsDie, restarts), interval, expectation{ever, storyEnd, nil})
		}
	}
}

func TestRareScrapesAreNoSilence(t *testing.T) {
	const interval = 20
	r := recordNodes(interval, false, func(int, int) bool { return false })
	for _, values := range r {
		for i := range values {
			if i*interval%180 != 0 {
				values[i] = "_"
			}
		}
	}
	checkRules(t, r, interval, expectation{"count_over_time(ALERTS[1h])", storyEnd, nil})
}

func TestUnavailablePartitionsAlertAfterAMinute(t *testing.T) {
	r := recording{}
	r.add("kafka_controller_kafkacontroller_offlinepartitionscount", 0, "", "1 1")
	r.add("kafka_server_replicamanager_underminisrpartitioncount", 0, "", "1 1")

	want := []string{`{alertname="BarnabasOfflinePartitions"}`, `{alertname="BarnabasUnderMinISR"}`}
	checkRules(t, r, 60, expectation{`group by (alertname) (ALERTS{alertstate="firing"})`, 60, want})
}

// Kubernetes restarts a failing application after ever longer pauses, up to five minutes.
//
//tier:release runs a cluster to check a report
func TestAClientInACrashLoopRaisesOneAlertUntilItIsRepaired(t *testing.T) {
	const interval = 15
	attempts := []int{20, 30, 50, 90, 170, 330, 630, 930}
	r := recording{}
	for second := 0; second <= storyEnd; second += interval {
		failures, _ := slices.BinarySearch(attempts, second)
		r.add("barnabas_build_info", 0, "", 1)
		r.add("barnabas_failed_logins_total", 0, "", failures)
		r.add("barnabas_rejected_records_total", 0, "", failures)
		r.add("barnabas_schema_validation_records_total", 0, `outcome="warned"`, failures)
		r.add("kafka_network_requestmetrics_errors_total", 0, `request="JoinGroup", error="GROUP_AUTHORIZATION_FAILED"`, failures)
	}

	want := []string{`{alertname="BarnabasLoginsFailing"}`, `{alertname="BarnabasRecordsRejected"}`, `{alertname="BarnabasClientsDenied"}`,
		`{alertname="BarnabasSchemaValidationFailing"}`}
	throughout := fmt.Sprintf(`group by (alertname) (count_over_time(ALERTS{alertstate="firing"}[601s]) > %d)`, 600/interval)
	checkRules(t, r, interval, expectation{throughout, 1200, want}, expectation{"ALERTS", storyEnd, nil})
}

// Prometheus rejects a whole file for one field or function that it lacks. Release 2.11 has all of these.
func TestRulesAndDashboardUseOnlyWhatAnOldPrometheusHas(t *testing.T) {
	fields := strings.Fields("groups name rules record alert expr for labels severity annotations summary runbook")
	functions := strings.Fields(`absent avg avg_over_time changes clamp_max clamp_min count count_over_time delta histogram_quantile
		increase label_replace max max_over_time min min_over_time predict_linear rate resets sum sum_over_time time timestamp topk vector`)
	check := func(pattern, text string, known []string) {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			if !slices.Contains(known, match[1]) {
				t.Errorf("%s is used, want only %v", match[1], known)
			}
		}
	}

	rules := readFile(t, alertsFile)
	check(`(?m)^[ -]*(\w+):\s`, rules, fields)
	check(`(\w+)\(`, rules+strings.Join(dashboardQueries(t), "\n"), functions)
}

func TestOfTheForecastsOnlyAFillingDiskRaisesTheWarningAlert(t *testing.T) {
	r := recording{}
	for _, code := range []string{"disk-filling", "group-stalled", "group-near-retention", "group-lost-records"} {
		r.add("barnabas_problems", 0, fmt.Sprintf(`code=%q, severity="warning"`, code), "1x70")
	}
	firing := `group by (code) (ALERTS{alertname="BarnabasWarning", alertstate="firing"})`
	checkRules(t, r, 60, expectation{firing, 65 * 60, []string{`{code="disk-filling"}`}})
}
